#!/usr/bin/env python3
"""A seek and the fencing of a producer stay in effect after a reload."""
from t import *


def reload():
    run(TOPICFS, "reload", MNT, cwd="/")


def a_seek_stays(view, offset):
    make_group(name := f"g{view}{offset}")
    with opened(group(f"{name}/topics/t{view}"), os.O_RDONLY | os.O_NONBLOCK) as fd:
        assert_eq(10, wait_until(lambda: os.read(fd, 10000)).count(b"\n"))
        put(f"{name}/seek", f"t 0 {offset}\n")
        for _ in range(2):
            reload()
        assert_eq(offset, committed(name, "t"))
        assert_eq(10 - offset, os.read(fd, 10000).count(b"\n"))
        assert_eq(offset, committed(name, "t"))
        assert_errno("EAGAIN", os.read, fd, 10000)
        assert_eq(10, committed(name, "t"))


def a_producer_stays_fenced():
    with opened(topic("t/producers/p"), os.O_WRONLY | os.O_APPEND) as old:
        append("t/producers/p", b"shipped\n")
        for _ in range(2):
            reload()
            assert_errno("ESTALE", os.write, old, b"shipped\n")
    assert_eq(1, read("t/0").count(b"shipped"))


with Broker():
    make_topic("t")
    append("t/0", b"line\n" * 10)
    a_seek_stays("", 0)
    a_seek_stays(".json", 4)
    a_producer_stays_fenced()
