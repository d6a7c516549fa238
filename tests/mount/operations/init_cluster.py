#!/usr/bin/env python3
# flags: slow timeout=120
# An ordinary user follows docs/operations/cluster.md, and gets a cluster that needs TLS and logins,
# that grows, and that survives a rolling restart. No broker's directory has an authority's key.
import ctypes
import pwd
import shutil
import stat
from pathlib import Path

from transcript import *

PAGE = "docs/operations/cluster.md"
CLONE_NEWNS = 0x20000
MACHINES = CASE_DIR + "/machines"
brokers: dict[int, subprocess.Popen] = {}


def become_nobody(home: str) -> None:
    """Gives the user a disk and a /dev/fuse of its own."""
    user = pwd.getpwnam("nobody")
    assert_eq(0, ctypes.CDLL(None).unshare(CLONE_NEWNS))
    os.mknod(CASE_DIR + "/fuse", stat.S_IFCHR, os.makedev(10, 229))
    os.chmod(CASE_DIR + "/fuse", 0o666)
    run("mount", "--make-rprivate", "/", cwd="/")
    run("mount", "--bind", CASE_DIR + "/fuse", "/dev/fuse", cwd="/")
    # `health` would warn about a disk that other programs have filled.
    os.mkdir(MACHINES)
    run("mount", "-t", "tmpfs", "machines", MACHINES, cwd="/")
    for path in CASE_DIR, MACHINES, home:
        os.chown(path, user.pw_uid, user.pw_gid)
    os.setgroups([])
    os.setgid(user.pw_gid)
    os.setuid(user.pw_uid)


def start(*numbers: int) -> None:
    """Each broker's directory is moved away from admin, as to another machine."""
    for number in numbers:
        machine = Path(MACHINES, f"machine {number}")
        if not machine.exists():
            machine.mkdir()
            shutil.move(f"{home}/{number}", machine / str(number))
            check_secrets(machine / str(number))
        with open(f"{LOG}.{number}", "ab") as log:
            brokers[number] = subprocess.Popen([TOPICFS, "broker", "--dir", str(number)],
                                               cwd=machine, stdin=subprocess.DEVNULL, stderr=log)


def stop(number: int) -> None:
    brokers[number].terminate()
    assert_eq(0, brokers.pop(number).wait(STOP_S))


def check_secrets(directory: Path) -> None:
    keys = [path.read_bytes() for path in Path(home).glob("admin/*/ca.key")]
    assert_eq(2, len(set(keys)))
    password = Path(home, "admin/password").read_bytes().strip()
    for path in (*directory.rglob("*"), *Path(home, "admin").rglob("*")):
        text = path.read_bytes() if path.is_file() else b""
        assert text not in keys or path.is_relative_to(home), path
        assert not path.stat().st_mode & 0o077 or not (b"PRIVATE" in text or password in text), path


def await_cluster() -> None:
    command = ". admin/env; topicfs health && topicfs file cat cluster/brokers | grep -c kafka=1\n"
    end = time.monotonic() + 40
    while (said := shell.run(command)) != (0, f"{len(brokers)}\n"):
        assert time.monotonic() < end, f"the {len(brokers)} brokers are not healthy: {said}"
        pause()


def follow_page() -> None:
    for block in BLOCK.findall(text):
        for typed, shown in STEP.findall(block):
            run_step(shell, PAGE, typed, shown)
            if typed.startswith("topicfs init"):
                start(*map(int, re.findall(r"--dir (\d+)", shown)))
            if typed.startswith(("topicfs init 1", "echo 'add ")):
                await_cluster()


def check_strangers() -> None:
    curl = "curl -s -o /dev/null -w %{http_code} https://10.0.0.4:8443/api/v1/"
    assert_eq((0, "401\n"), shell.run(curl + "topics --cacert admin/ca.pem\n"))
    assert_eq((0, "401\n"), shell.run(curl + "topics --cacert admin/ca.pem -u root:wrong\n"))
    assert_eq((60, "000\n"), shell.run(curl + "topics --cacert admin/cluster-certs/ca.pem\n"))
    kcat = "kcat -b 10.0.0.4:9092 -m 1 -L -X ssl.ca.location=admin/ca.pem -X security.protocol="
    for protocol in "PLAINTEXT", "SSL":
        assert_eq(1, shell.run(f"{kcat}{protocol}\n")[0], protocol)
    status, said = shell.run(f"{kcat}SASL_SSL -m 10 -X sasl.mechanism=SCRAM-SHA-256 "
                             "-X sasl.username=root -X sasl.password=$(cat admin/password)\n")
    assert not status and " 4 brokers:" in said, said
    assert_eq((0, ""), shell.run("echo 'create private' | topicfs file write cluster/control\n"))
    shop = "topicfs file --user shop --password-file shop.password "
    for action in "cat topics/private/all", "write cluster/acls <<< 'allow User:shop all topic *'":
        status, said = shell.run(f"{shop}{action}\n")
        assert status == 1 and re.search("user shop .* has no .* permission", said), said


def check_rolling_restart() -> None:
    for number in sorted(brokers):
        stop(number)
        assert_eq((0, ""), shell.run(f"echo {number} | topicfs file write topics/private/0\n"))
        start(number)
        await_cluster()
    assert_eq((0, "1\n2\n3\n4\n"), shell.run("topicfs file cat topics/private/0\n"))


text = Path(SOURCE, PAGE).read_text(encoding="utf-8")
# The page's addresses exist only in the network namespace that checkout() creates.
home = checkout() + "'s $home"
for host in range(1, 5):
    run("ip", "address", "add", f"10.0.0.{host}/32", "dev", "lo", cwd="/")
os.mkdir(home)
os.environ["PATH"] = f"{os.path.dirname(TOPICFS)}:{os.environ['PATH']}"
os.environ.pop("https_proxy", None)
os.environ.pop("HTTPS_PROXY", None)
become_nobody(home)
with contextlib.closing(Shell(home)) as shell:
    follow_page()
    assert "orders" in os.listdir(MACHINES + "/machine 4/4/mnt/topics")
    check_strangers()
    check_rolling_restart()
for node in list(brokers):
    stop(node)
