#!/usr/bin/env python3
# flags: follower remote thin
# fstat() after the end of `all` moves that end. Earlier bytes never change, other readers still
# end, and deleted records are reported.
import ranges
from t import *


def add(partition, value, age_ms=0):
    record = {"value": value, "timestamp": int(time.time() * 1000) - age_ms}
    append(f"t/{partition}.json", json.dumps(record).encode() + b"\n")


def look(fd):
    os.fstat(fd)
    return ranges.read_on(fd)


with Broker() as broker:
    make_topic("t", 2)
    with opened(topic("t/all"), os.O_RDONLY) as fd:
        assert_eq(b"", look(fd))
        add(0, "a")
        assert_eq(b"a\n", look(fd))

    with (opened(topic("t/all"), os.O_RDONLY) as fd,
          opened(topic("t/all"), os.O_RDONLY) as unsized,
          opened(topic("t/all@earliest.."), os.O_RDONLY) as fixed):
        assert_eq([b"a\n"] * 3, [look(fd), ranges.read_on(unsized), look(fixed)])
        # A new merge would put each of these records first.
        add(1, "b", 60000)
        assert_eq(b"", ranges.read_on(fd))
        assert_eq([b"b\n", b"b\n", b""], [look(fd), look(unsized), look(fixed)])
        configure("t", "num.partitions=3")
        add(2, "c", 120000)
        assert_eq(6, os.fstat(fd).st_size)
        run("echo reload > ../cluster/control")
        assert_eq([b"c\n", b"c\n"], [ranges.read_on(fd), look(unsized)])
        ranges.check_open(fd, b"a\nb\nc\n", "all")

        assert_eq(b"", ranges.read_on(fd))
        many = b"".join(b"%0999d\n" % n for n in range(1000))
        for _ in range(3):
            append("t/0", many)
        assert look(fd) == many * 3

        add(1, "deleted")
        add(1, "retained")
        run("echo delete-records t 1 2 > ../cluster/control")
        wait_until(lambda: read("t/1") == b"retained\n")
        assert os.fstat(fd).st_size > os.lseek(fd, 0, os.SEEK_CUR)
        assert_errno("ESTALE", os.read, fd, 100)
        assert_eq(b"retained\n", ranges.read_on(fd))

    # Both loops end, although a record arrives in each of their rounds.
    with open(topic("t/all"), "rb") as f:
        assert f.read()
        add(0, "late")
        assert_eq(b"", f.read())
    # Java's BufferedReader asks for the size after each read.
    wanted = read("t/2.json")
    with opened(topic("t/2.json"), os.O_RDONLY) as fd:
        while os.read(fd, 64):
            add(2, "late")
            assert_eq(len(wanted), os.fstat(fd).st_size)
            position = os.lseek(fd, 0, os.SEEK_CUR)
            assert_eq(len(wanted), os.lseek(fd, 0, os.SEEK_END))
            os.lseek(fd, position, os.SEEK_SET)
