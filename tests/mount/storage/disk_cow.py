#!/usr/bin/env python3
# flags: slow waits timeout=240
# Another process completely fills a copy-on-write file system (btrfs, with and without a snapshot,
# and XFS after `cp -a`). The broker keeps serving, and writes either succeed or fail with ENOSPC.
# No acknowledged record is lost, even after a kill.
import shutil

import t as lib
from t import *

DISK = CASE_DIR + "/disk"
OPTIONS = ("--set", "journal.bytes=4194304", "--set", "offsets.topic.num.partitions=1",
           "--set", "disk.reserve.percent=0", "--set", "disk.reserve.bytes=0")

# Without O_DIRECT there is no journal, so every fsync goes to the partition's own files.
HAS_RING = "o_direct" not in os.environ.get("TOPICFS_REFUSE", "")


def eat():
    """Fills the disk, as an unrelated process would."""
    with open(DISK + "/eaten", "ab", buffering=0) as f:
        for size in (1 << 20, 1 << 12, 1 << 12, 1):
            try:
                while True:
                    f.write(os.urandom(size))
            except OSError as e:
                assert_eq(errno.ENOSPC, e.errno)
            os.fsync(f.fileno())


def put_lines(name, done, cnt):
    """Writes and fsyncs one line at a time, and records the acknowledged lines."""
    refused = 0
    with opened(topic(name), os.O_WRONLY | os.O_APPEND) as fd:
        for _ in range(cnt):
            line = b"%s %06d\n" % (name.encode(), len(done) + refused)
            try:
                os.write(fd, line)
                os.fsync(fd)
                done.append(line)
            except OSError as e:
                assert_eq(errno.ENOSPC, e.errno)
                refused += 1
    return refused


def check(done):
    for name, lines in done.items():
        have = set(read(name).splitlines(True))
        lost = [line for line in lines if line not in have]
        assert not lost, (name, lost[:3], len(lost))


def use(broker, done):
    make_group("g", "commit=manual")
    for name in done:
        put_lines(name, done[name], 20)
    put("g/commit", "t 0 1\n")
    eat()
    # Long enough to include the next checkpoint.
    end = time.monotonic() + 7
    while time.monotonic() < end:
        for name in done:
            put_lines(name, done[name], 10)
        pause(0.1)
    check(done)
    assert_eq(None, broker.process.poll(), "the broker serves on")
    broker.kill()
    broker.start()
    check(done)
    os.unlink(DISK + "/eaten")
    for name in done:
        wait_until(lambda name=name: not put_lines(name, done[name], 5), 20)
    broker.restart()
    check(done)
    broker.stop()


def one(size, make, copy):
    """With `copy`, the broker continues on a copy of its data directory that shares blocks."""
    print("----", make, copy, flush=True)
    run(f"truncate -s {size} image && {make} image >mkfs", cwd=CASE_DIR)
    if run("mount", "-o", "loop", "image", DISK, cwd=CASE_DIR, status=None)[0]:
        skip(f"no {make.split()[0][5:]} here")
    lib.DATA = DISK + "/data"
    done = {"t/0": [], "u/0": []}
    try:
        if "btrfs" in make:
            run("btrfs", "subvolume", "create", lib.DATA, cwd="/")
        broker = Broker(*OPTIONS)
        make_topic("t")
        make_topic("u")
        if HAS_RING:
            wait_until(lambda: os.path.getsize(lib.DATA + "/journal"))
        if copy:
            for name in done:
                put_lines(name, done[name], 20)
            broker.stop()
            run(f"{copy} data copy", cwd=DISK)
            lib.DATA = DISK + "/copy"
            broker.start()
        use(broker, done)
        run(TOPICFS, "verify", lib.DATA, cwd="/")
    finally:
        if is_mounted():
            run("umount", "-l", MNT, cwd="/")
        run("umount", "-l", DISK, cwd="/")
        os.unlink(CASE_DIR + "/image")


if os.geteuid():
    skip("needs root")
for program in ("mkfs.btrfs", "mkfs.xfs"):
    if not shutil.which(program):
        skip(f"no {program} here")
allow_log("ENOSPC")
os.mkdir(DISK)
one("200M", "mkfs.btrfs -q", "")
one("200M", "mkfs.btrfs -q", "btrfs subvolume snapshot")
one("320M", "mkfs.xfs -q -m reflink=1", "cp -a")
