#!/usr/bin/env python3
# Without a gateway, and with a silent one, a thin mount answers for its mount point and lets
# processes end. The incomplete line of a killed process is still discarded, and that of a process
# that has exited normally is still stored.
from thin import *

APPEND = os.O_WRONLY | os.O_APPEND
FILE_CNT = 40
# A call that waited for the gateway would take at least 20 seconds.
LIMIT_S = 15


def start_writer(text, then):
    """The process has an incomplete line in each of its files, and continues after resume()."""
    def write():
        files = [os.open(mount.path("topics/t/0"), APPEND) for _ in range(FILE_CNT)]
        for fd in files:
            os.write(fd, text)
        os.kill(os.getpid(), signal.SIGSTOP)
        then(files[0])

    child = Child(write)
    wait_until(lambda: is_stopped(child.pid), 30)
    return child


def check_mount_point():
    assert b"mnt-thin" in run("ls", "-l", os.path.dirname(mount.mnt), limit_s=LIMIT_S)
    assert b"mnt-thin" in run("df", mount.mnt, limit_s=LIMIT_S)
    assert os.statvfs(mount.mnt).f_blocks, "the last known size"


def check_outage(begin, end):
    blocked = [start_writer(b"killed", then) for then in (
        lambda fd: os.write(fd, b" in a write"), lambda fd: os.stat(mount.path("topics/t")))]
    idle, exiting = start_writer(b"killed", None), start_writer(b"kept", lambda fd: None)
    before = read("t/0")
    begin()
    check_mount_point()
    lister = Child(os.listdir, mount.mnt)
    for child in *blocked, exiting:
        child.kill(signal.SIGCONT)
    for child in blocked:
        wait_until(lambda: sleep_in_mount(child.pid))
    for child in *blocked, idle:
        child.kill()
        assert_eq(signal.SIGKILL, child.wait(LIMIT_S))
    assert_eq(0, exiting.wait(LIMIT_S))
    end()
    assert "topics" in lister.result(30)
    # This read waits for the closes.
    assert_eq(before + b"kept\n" * FILE_CNT, mount.read("topics/t/0"))


def check_shared_file():
    """A killed child does not take a file's connection from its parent."""
    with opened(mount.path("topics/t/0"), APPEND) as fd:
        os.write(fd, b"parent\n")
        freeze()
        child = Child(os.write, fd, b"child\n")
        wait_until(lambda: sleep_in_mount(child.pid))
        child.kill()
        child.wait(LIMIT_S)
        gateway.process.send_signal(signal.SIGCONT)
        os.write(fd, b"parent again\n")
        os.fsync(fd)
    assert read("t/0").endswith(b"parent again\n")


def freeze():
    gateway.process.send_signal(signal.SIGSTOP)
    wait_until(lambda: is_stopped(gateway.process.pid))


allow_log("discard|no newline")
with Broker(), Gateway() as gateway, ThinMount("thin", gateway.url) as mount:
    make_topic("t")
    check_outage(gateway.kill, gateway.start)
    check_outage(freeze, lambda: gateway.process.send_signal(signal.SIGCONT))
    check_shared_file()
