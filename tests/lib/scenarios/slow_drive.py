"""Brokers of tests/mount/gated.c on a drive that takes 30 ms for each sync, with a wide topic.

A step fails if a broker's main thread performs or waits for syncs in series. The limit allows a
few of them, and one wait for each batch of parallel syncs, but not one for each partition.
"""
import glob
import pathlib

from three import *

WIDTH = 2000 if os.environ.get("TOPICFS_ALL_LIMITS") else 120
SERIAL_MAX = 50 + WIDTH // 8
LIMIT_S = 120 + WIDTH // 4
# The small size also runs on loaded machines. The full size must work with the default timeout.
OPTIONS = ("--set", f"request.timeout.ms={LIMIT_S}s") if WIDTH < 2000 else ()

os.environ["SYNC_MS"] = "30"


@contextlib.contextmanager
def step(name: str, serial_max: int = SERIAL_MAX):
    marks = {log: os.path.getsize(log) for log in glob.glob(LOG + "*")}
    began = time.monotonic()
    yield
    for log, mark in sorted(marks.items()):
        said = pathlib.Path(log).read_bytes()[mark:].decode()
        serial = re.findall(r"test: in series: (.*)", said)
        print(f"{name}: {len(serial)} in series in {os.path.basename(log)}, "
              f"{time.monotonic() - began:.1f} s", flush=True)
        kinds = collections.Counter(re.sub(r"\d+", "N", os.path.basename(s)) for s in serial)
        assert len(serial) <= serial_max, f"{name}: {kinds.most_common(4)}"


def lines(value: str) -> bytes:
    """Returns one record with a key for each partition."""
    return "".join(f'{{"partition":{i},"key":"k{i}","value":"{value}"}}\n'
                   for i in range(WIDTH)).encode()


def write_all(mount: str, name: str, value: str) -> None:
    with open(f"{mount}/topics/{name}/all.json", "ab") as f:
        f.write(lines(value))


def control(mount: str, *commands: str) -> None:
    with opened(f"{mount}/cluster/control", os.O_WRONLY | os.O_APPEND) as fd:
        for command in commands:
            os.write(fd, command.encode() + b"\n")


def assert_values(mount: str, name: str, values: list[str]) -> None:
    """Every partition has exactly these records. It also waits until all logs are open."""
    got = collections.defaultdict(list)
    for i in range(WIDTH):
        got[pathlib.Path(f"{mount}/topics/{name}/{i}").read_text(encoding="ascii")].append(i)
    assert_eq(["".join(value + "\n" for value in values)], list(got))


@contextlib.contextmanager
def replaced(log: str):
    """Waits after the block until another serving process is ready."""
    def ready_cnt() -> int:
        return pathlib.Path(log).read_bytes().count(b"broker: ready")

    before = ready_cnt()
    yield
    wait_until(lambda: ready_cnt() > before, LIMIT_S, "the next process is ready")


def crash(pid: int, log: str) -> None:
    with replaced(log):
        os.kill(pid, signal.SIGKILL)
