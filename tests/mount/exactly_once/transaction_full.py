#!/usr/bin/env python3
# flags: thin
# If there is too little disk space for a transaction, its commit fails before anything is stored.
# It can be committed once there is enough space.
import t as lib
from t import *

DISK = CASE_DIR + "/disk"
WORK = MNT + "/transactions/x"
LINES = b"%0999d\n" % 0 * 1000


def write(name, what):
    with open(f"{WORK}/{name}", "wb", buffering=0) as f:
        f.write(what)


def leave(size):
    with open(DISK + "/eaten", "wb") as eaten:
        os.posix_fallocate(eaten.fileno(), 0, os.statvfs(DISK).f_bavail * 4096 - size)


def is_full():
    try:
        return append("a/0", b"x\n")
    except OSError as e:
        return e.errno == errno.ENOSPC


def seen():
    return len(read("a/0")), len(read("b/0")), committed("g", "a")


def commits(control):
    try:
        return control.write(b"commit")
    except OSError as e:
        assert_eq(errno.ENOSPC, e.errno)
        return 0


if os.geteuid():
    skip("needs root")
allow_log("ENOSPC")
lib.DATA = DISK + "/data"
os.mkdir(DISK)
run(f"mount -t tmpfs -o size=32m tmpfs '{DISK}'", cwd=CASE_DIR)
try:
    with Broker("--set", "journal.bytes=0", "--set", "disk.reserve.percent=0", "--set",
                "disk.reserve.bytes=1000000", "--set", "offsets.topic.num.partitions=1"):
        make_topic("a")
        make_topic("b")
        make_group("g", "commit=manual")
        os.mkdir(WORK)
        with open(WORK + "/control", "r+b", buffering=0) as control:
            control.write(b"begin")
            write("topics/a/0", LINES)
            write("topics/b/0", LINES)
            write("offsets/g", b"a 0 0\n")
            leave(3000000)
            assert_errno("ENOSPC", control.write, b"commit")
            assert_errors_line(" ENOSPC .*transactions/x/control: ")
            assert_eq((0, 0, None), seen())
            os.unlink(DISK + "/eaten")
            wait_until(lambda: commits(control), 20)
            assert_eq((len(LINES), len(LINES), 0), seen())
            # An offsets-only transaction may use the disk reserve, like any other offset commit.
            leave(500000)
            wait_until(is_full)
            control.write(b"begin")
            write("offsets/g", b"a 0 7\n")
            control.write(b"commit")
            assert_eq(7, committed("g", "a"))
finally:
    if is_mounted():
        run("umount", "-l", MNT, cwd="/")
    run("umount", "-l", DISK, cwd="/")
