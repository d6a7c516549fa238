#!/usr/bin/env python3
# flags: slow timeout=120
# A Kafka batch that is larger than one write() is one atomic append: a rejected record, a full disk
# or a kill in the middle leaves none of its records, and other writers cannot get between them.
import threading

import t as lib
from t import *
from clients import *

GZIP, STORAGE_ERROR = 1, 56
DISK = CASE_DIR + "/disk"
lib.DATA = DISK + "/data"


def values(tag, cnt):
    return [b"%s %d " % (tag, i) + b"x" * 100000 for i in range(cnt)]


def lines(tag, cnt):
    return b"".join(v + b"\n" for v in values(tag, cnt))


def test_rejected_record():
    make_topic("r")
    for producer in (-1, 7):
        # Neither the batch as sent nor its last record fits max.message.bytes.
        batch = batch_of([*values(b"a", 30), os.urandom(2000000)], producer, 0, 0, compression=GZIP)
        assert_eq([(TOO_LARGE, -1)], kafka.produce(b"r", batch))
    assert_eq(b"", read("r/0"))


def test_other_writers():
    def interfere():
        while not done.is_set():
            append("w/0", b"other\n")

    make_topic("w")
    done = threading.Event()
    thread = threading.Thread(target=interfere)
    thread.start()
    try:
        results = [kafka.produce(b"w", batch_of(values(b"b", 50), compression=c))[0]
                   for c in (0, GZIP)]
    finally:
        done.set()
        thread.join()
    stored_lines = read("w/0").splitlines()
    for error, offset in results:
        assert_eq(0, error)
        assert stored_lines[offset:offset + 50] == values(b"b", 50)
    os.rmdir(topic("w"))
    append("../cluster/control", b"purge all\n")


def test_kills():
    """Writes a batch through the mount, and kills the broker between two pieces."""
    make_topic("k")
    batch = batch_of(values(b"c", 60), 7, 0, 0)
    marked = struct.pack(">q", -2) + batch[8:12] + struct.pack(">i", -2) + batch[16:]
    pieces = [marked[i:i + 1000000] for i in range(0, len(marked), 1000000)]
    for has_supervisor in (False, True):
        fd = os.open(topic("k/0.batch"), os.O_WRONLY | os.O_APPEND)
        for piece in pieces[:4]:
            os.write(fd, piece)
        if has_supervisor:
            os.kill(broker.pid, signal.SIGKILL)
            assert_eq(b"", read("k/0"))
            for piece in pieces[4:]:
                os.write(fd, piece)
            os.close(fd)
        else:
            broker.kill()
            assert_errno("ENOTCONN", os.close, fd)
            broker.start()
            assert_eq(b"", read("k/0"))
    assert read("k/0") == lines(b"c", 60)
    assert_eq([(0, 0)], kafka.produce(b"k", batch))
    assert read("k/0") == lines(b"c", 60)


def test_full_disk():
    make_topic("f")
    append("f/0", b"before\n")
    batch = batch_of(values(b"d", 200), 7, 0, 0, compression=GZIP)
    space = os.statvfs(DISK)
    with open(DISK + "/filler", "wb") as f:
        os.posix_fallocate(f.fileno(), 0, space.f_bavail * space.f_frsize - 10000000)
    assert_eq([(STORAGE_ERROR, -1)], kafka.produce(b"f", batch))
    assert_eq(b"before\n", read("f/0"))
    os.unlink(DISK + "/filler")
    wait_until(lambda: kafka.produce(b"f", batch) == [(0, 1)], 20, "the retry is stored")
    assert read("f/0") == b"before\n" + lines(b"d", 200)


if os.geteuid():
    skip("a small disk needs root")
allow_log("reserve|ENOSPC|killed|SIGKILL|signal")
os.mkdir(DISK)
run("mount", "-t", "tmpfs", "-o", "size=80m", "none", DISK, cwd=CASE_DIR)
try:
    with Broker("--set", "journal.bytes=1048576", "--set", "disk.reserve.percent=0",
                "--set", "disk.reserve.bytes=1048576") as broker, Kafka() as kafka:
        test_rejected_record()
        test_other_writers()
        test_kills()
        test_full_disk()
finally:
    run("umount", "-l", DISK, cwd=CASE_DIR)
