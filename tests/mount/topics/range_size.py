#!/usr/bin/env python3
# flags: follower remote thin
# An open range has its true size, and gives the same bytes at any position, through a mapping and
# sequentially, also after appends that change the order of the merge.
import random

from ranges import check, check_open, read_on, unsized
from t import *

BASE = 1770000000000
rng = random.Random(1)


def produce(name, partitions, times):
    lines = [json.dumps({"partition": rng.choice(partitions), "timestamp": BASE + ms,
                         "value": {"n": ms, "pad": "x" * rng.randrange(400)}}) for ms in times]
    for i in range(0, len(lines), 500):
        append(name + "/all.json", "\n".join([*lines[i:i + 500], ""]).encode())


def check_kinds():
    span = f"t{BASE + 300}..t{BASE + 900}"
    for name in ("0@0..", "1@7..900", "2@-5..", "0@5..5", "3@0..", "all", "all@-700..",
                 f"0@{span}", f"all@{span}"):
        for suffix in "", ".json", ".jsonl":
            check(f"t/{name}{suffix}")
    with opened(topic("t/all.batch"), os.O_RDONLY) as fd:
        size = os.fstat(fd).st_size
        batches = read_on(fd)
        assert_eq(size, len(batches))
        check_open(fd, batches, "batch")
    with open(topic("t/all.batch"), "rb", buffering=0) as f:
        pieces = list(iter(lambda: f.read(50000), b""))
    assert len(pieces) > 1 and b"".join(pieces) == batches
    for piece in pieces:
        pos = 0
        while pos < len(piece):
            pos += 12 + int.from_bytes(piece[pos + 8:pos + 12], "big")
        assert_eq(len(piece), pos, "a read returns whole batches")
    make_topic("copy")
    with open(topic("copy/0.batch"), "ab") as f:
        f.write(batches)
    assert unsized("copy/0") == unsized("t/all")


def check_reload_during_search():
    """Finding a time in this many partitions takes more than the open() itself."""
    make_topic("wide", 120)
    append("wide/119", b"a\nb\n")
    for name, wanted in (("all@2020-01-01T00:00:00Z..", b"a\nb\n"),
                         ("all@2020-01-01T00:00:00Z..-1", b"a\n")):
        with opened(topic("wide/" + name), os.O_RDONLY) as fd:
            run(TOPICFS, "reload", MNT)
            assert_eq(len(wanted), os.fstat(fd).st_size, name)
            assert_eq(wanted, read_on(fd), name)


def check_opens():
    name = "t/0@0..jsonl"
    before = unsized(name)
    with opened(topic(name), os.O_RDONLY) as old, opened(topic(name), os.O_RDONLY) as begun:
        first = os.read(begun, 1000)
        append("t/0", b"later\n")
        after = unsized(name)
        with opened(topic(name), os.O_RDONLY) as new:
            assert_eq(len(after), os.stat(topic(name)).st_size, "archivers trust stat")
            assert_eq(after[-9:], os.pread(new, 99, len(after) - 9), "pread needs no fstat")
            assert_eq(len(before), os.lseek(old, 0, os.SEEK_END))
            assert_eq(5, os.lseek(old, 5, os.SEEK_DATA))
            assert_eq(len(after), os.lseek(new, 0, os.SEEK_HOLE))
            check_open(old, before, name)
            check_open(new, after, name)
        assert_eq(len(before), os.fstat(begun).st_size)
        assert first + read_on(begun) == before
        check_open(begun, before, name)
    for name in "t/0@0", "t/all@latest.jsonl", "t/0.msg":
        with opened(topic(name), os.O_RDONLY) as fd:
            assert_eq(0, os.fstat(fd).st_size, name)
    assert_eq(after.splitlines(True)[-1], run("tail", "-n", "1", "t/0.jsonl"))
    run("cp", "t/0.jsonl", CASE_DIR + "/copy")
    assert run("cat", CASE_DIR + "/copy") == after


def check_cached_indexes():
    # Later records, earlier records, and the first records of a partition.
    for partitions, times in (([0, 1], range(2000, 2300)), ([2], range(700, 720)), ([3], [9])):
        produce("t", partitions, times)
        for name in "t/all.jsonl", "t/all", "t/all@earliest..-900.jsonl":
            check(name)


def check_reload():
    with contextlib.ExitStack() as stack:
        files = [(name, unsized(name), stack.enter_context(opened(topic(name), os.O_RDONLY)), step)
                 for name in ("t/all.jsonl", "t/0@3..", "t/all") for step in range(3)]
        for _, wanted, fd, step in files:
            if step == 1:
                os.fstat(fd)
            if step:
                assert_eq(wanted[:100], os.read(fd, 100))
        produce("t", [0], [1])
        run(TOPICFS, "reload", MNT, cwd="/")
        for name, wanted, fd, step in files:
            assert_eq(len(wanted), os.fstat(fd).st_size, name)
            assert read_on(fd) == wanted[100 * bool(step):], name
            # The next fstat() moves the end of a name without a position.
            if "@" not in name:
                wanted += unsized(name.replace("all", "0@-1.."))
            check_open(fd, wanted, name)


with Broker():
    make_topic("t", 4)
    produce("t", [0, 1], [i // 5 + rng.randrange(9) for i in range(6000)])
    produce("t", [2], range(0, 600, 3))
    check_kinds()
    check_opens()
    check_reload_during_search()
    check_cached_indexes()
    check_reload()
