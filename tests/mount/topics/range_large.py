#!/usr/bin/env python3
# flags: slow timeout=300 remote
# Sizing a large range is interruptible, takes bounded memory and is not repeated. Threads can read
# it at once, also from disk and across many partitions. Corruption is never taken for the end.
import concurrent.futures
import glob

from ranges import check, check_open, unsized
from t import *

MIB = 1 << 20
LINES = b"".join(b'{"n":%d,"pad":"%s"}\n' % (i, b"x" * 80) for i in range(10000))
IS_LOCAL = "TOPICFS_FOLLOWER" not in os.environ


class Interrupted(Exception):
    pass


def interrupt(*_):
    raise Interrupted


def size_of(name):
    with opened(topic(name), os.O_RDONLY) as fd:
        return os.fstat(fd).st_size


def bytes_read(broker):
    with open(f"/proc/{broker.pid}/io") as f:
        return int(f.readline().split()[1])


def drop_page_cache():
    for path in glob.glob(f"{DATA}/t-*/*"):
        with opened(path, os.O_RDONLY) as fd:
            os.fsync(fd)
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)


def check_sizing(broker):
    before = broker.rss_kib()
    with opened(topic("t/all.jsonl"), os.O_RDONLY) as fd:
        signal.signal(signal.SIGALRM, interrupt)
        read_before = bytes_read(broker)
        with contextlib.suppress(Interrupted):
            signal.setitimer(signal.ITIMER_REAL, 0.002)
            os.fstat(fd)
            fail("fstat was not interrupted")
        assert not IS_LOCAL or bytes_read(broker) - read_before < 90 * MIB, "it sized everything"
        size = os.fstat(fd).st_size
    if IS_LOCAL:
        assert broker.keeps_what_is_freed() or broker.rss_kib() - before < 64 << 10
        append("t/1", b"more\n")
        read_before = bytes_read(broker)
        assert size_of("t/all.jsonl") > size
        assert bytes_read(broker) - read_before < 8 * MIB, "the totals are cached"
    assert_eq(len(unsized("t/all.json")), size_of("t/all.json"))
    assert size_of("t/all.batch") > 120 * len(LINES)
    assert_eq(read("t/2@-1..json"), run("tac t/all.json | grep -m 1 'partition\":2' || :"))


def pread_fully(fd, length, pos):
    got = b""
    while more := os.pread(fd, length - len(got), pos + len(got)):
        got += more
    return got


def check_threads(name):
    wanted = unsized(name)
    drop_page_cache()
    step = 3 * MIB + 1
    with opened(topic(name), os.O_RDONLY) as fd, concurrent.futures.ThreadPoolExecutor(6) as pool:
        parts = pool.map(lambda pos: pread_fully(fd, step, pos), range(0, len(wanted), step))
        assert b"".join(parts) == wanted, name
        drop_page_cache()
        check_open(fd, wanted, name)


def check_many_partitions():
    # The marks of 2,000 partitions fill the index after 16 MiB, so it has to drop some.
    make_topic("wide", 2000)
    for i in range(40):
        append(f"wide/{i * 37}", LINES)
    for name in "wide/all.jsonl", "wide/all":
        check(name)


def check_corruption(broker):
    make_topic("bad", 1, "segment.bytes=1500000")
    for _ in range(4):
        append("bad/0", LINES)
    good = unsized("bad/0@0..10000.jsonl")
    broker.stop()
    with open(sorted(glob.glob(f"{DATA}/bad-0/*.data"))[1], "r+b") as f:
        f.write(b"?")
    allow_log("bad-0")
    broker.start()
    with opened(topic("bad/0.jsonl"), os.O_RDONLY) as fd:
        assert_eq(len(good) + 1, os.fstat(fd).st_size)
    status, got = run("cat", "bad/0.jsonl", status=None)
    assert status and got == good
    assert_errors_line(" EIO ")


with Broker() as running:
    make_topic("t", 3)
    for n in range(120):
        append(f"t/{n % 3}", LINES)
    check_sizing(running)
    for file in "t/all.jsonl", "t/1@5..", "t/all":
        check_threads(file)
    if IS_LOCAL:
        check_many_partitions()
        check_corruption(running)
