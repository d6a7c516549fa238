"""Helpers for the mount cases of quotas. `from quotas import *` also imports all of t.py.

At a rate of one byte per second, a user's first transfer passes and the next one waits until the
quota changes. The remaining delay then shows how many bytes were counted.
"""
from t import *

ANNA, BOB = 5001, 5002
TOKENS = CASE_DIR + "/tokens"


def prepare_users() -> None:
    """Lets other users reach the mount, and writes a token file. A user's token is its uid."""
    if os.geteuid():
        skip("needs root")
    os.umask(0)
    os.chmod(CASE_DIR, 0o755)
    with open(TOKENS, "w", encoding="utf-8") as f:
        f.write("".join(f"{uid} {uid}:{uid}\n" for uid in (ANNA, BOB, 0)))
    os.chmod(TOKENS, 0o600)


def start_as(uid: int, call, *args) -> Child:
    def work():
        os.setgroups([])
        os.setgid(uid)
        os.setuid(uid)
        return call(*args)
    return Child(work)


def as_user(uid: int, call, *args):
    with start_as(uid, call, *args) as child:
        return child.result()


def write_to(path: str, data: bytes, flags: int = 0) -> int:
    with opened(path, os.O_WRONLY | os.O_APPEND | flags) as fd:
        return os.write(fd, data)


def set_quotas(*lines: str, mount: str = MNT) -> None:
    write_to(mount + "/cluster/quotas", "".join(line + "\n" for line in lines).encode())


def text_of(path: str) -> str:
    with open(path, encoding="utf-8") as f:
        return f.read()


def usage(uid: int, mount: str = MNT) -> dict[str, dict[str, int]]:
    rows = [line.split() for line in as_user(uid, text_of, mount + "/cluster/usage").splitlines()]
    return {row[0]: {k: int(v) for k, v in (f.split("=") for f in row[1:])} for row in rows}


def assert_counted(uid: int, key: str, size: int, what: str = "", mount: str = MNT,
                   overhead: int = 0) -> None:
    """For a rate of 1. The bounds allow for the bytes that the time of a case pays off."""
    counted = usage(uid, mount)[key]["delay_ms"] // 1000
    if not size - 200 <= counted <= size + overhead:
        fail(f"{what}: {size} bytes were transferred, and {counted} were counted")


def throttled(key: str, mount: str = MNT) -> int:
    pattern = rf'^topicfs_quota_throttled_requests_total{{quota="{key}"}} (\d+)$'
    return int(re.findall(pattern, text_of(mount + "/metrics"), re.M)[0])
