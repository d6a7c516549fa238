#!/usr/bin/env python3
# Disk use follows the data: small partitions stay small when they are synced, and appends stop
# within one write of the disk reserve. Space that an earlier release preallocated is reclaimed.
import glob
import shutil

import t
from health import await_clear, await_problem
from t import *

MIB = 1 << 20
RESERVE = 16 * MIB
DISK = CASE_DIR + "/disk"
SETTINGS = ("--set", f"disk.reserve.bytes={RESERVE}", "--set", "disk.reserve.percent=0",
            "--set", "journal.bytes=1048576")


def free():
    return shutil.disk_usage(DISK).free


def used_by_small():
    return sum(os.stat(f).st_blocks * 512 for f in glob.glob(glob.escape(t.DATA) + "/small-*/*"))


def preallocate_as_before(partitions):
    """Earlier releases allocated 1 MiB past the end of both files."""
    for i in partitions:
        for suffix in ("data", "meta"):
            (path,) = glob.glob(f"{glob.escape(t.DATA)}/small-{i}/*.{suffix}")
            run("fallocate", "--keep-size", "--offset", str(os.path.getsize(path)), "--length",
                str(MIB), path, cwd="/")
    assert used_by_small() >= len(partitions) * 2 * MIB


def fill(name, partitions, chunk, flags=0):
    """Appends until the broker rejects a write."""
    make_topic(name, partitions)
    with contextlib.ExitStack() as stack:
        fds = [stack.enter_context(opened(topic(f"{name}/{i}"), os.O_WRONLY | os.O_APPEND | flags))
               for i in range(partitions)]
        assert_errno("ENOSPC", lambda: [os.write(fd, chunk) for _ in range(999) for fd in fds])
    assert RESERVE - len(chunk) - MIB // 4 <= free() < RESERVE, (name, free())
    await_problem("disk-full", "brokers/1")
    os.rmdir(topic(name))
    wait_until(lambda: not glob.glob(name + "-*", root_dir=t.DATA) and free() > 2 * RESERVE)
    wait_until(lambda: "topicfs_disk_full 0" in run("cat", MNT + "/metrics").decode())
    await_clear("disk-full")


if os.getuid():
    skip("mounting a small file system needs root")
os.mkdir(DISK)
run("mount", "-t", "tmpfs", "-o", "size=72m", "tmpfs", DISK, cwd="/")
t.DATA = DISK + "/data"
allow_log("O_DIRECT")
try:
    with Broker(*SETTINGS):
        wait_until(lambda: os.path.exists(t.DATA + "/journal"))
        make_topic("small", 50)
        for i in range(50):
            with opened(topic(f"small/{i}"), os.O_WRONLY | os.O_APPEND) as fd:
                for _ in range(3):
                    os.write(fd, b"line\n")
                    os.fsync(fd)
        assert used_by_small() <= 50 * 16384, used_by_small()

    used = used_by_small()
    preallocate_as_before(range(10))
    with Broker(*SETTINGS):
        for i in range(10):
            assert_eq(b"line\n" * 3, read(f"small/{i}"))
        assert_eq(used, used_by_small(), "bytes allocated after a restart")

        fill("large", 1, b"x" * 999999 + b"\n")
        fill("wide", 8, b"x" * 65535 + b"\n")
        fill("synced", 40, b"x" * 32767 + b"\n", os.O_DSYNC)

    with Broker(*SETTINGS, "--set", "disk.reserve.bytes=0"):
        with open(DISK + "/other", "wb") as other:
            os.posix_fallocate(other.fileno(), 0, free() - 12 * MIB)
        await_problem("disk-used", "brokers/1", "of 72.0 MiB is free")
        os.unlink(DISK + "/other")
        await_clear("disk-used")
finally:
    run("umount", "-l", DISK, cwd="/")
