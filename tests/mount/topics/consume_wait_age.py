#!/usr/bin/env python3
# flags: remote thin
# A stream without a group takes wait=, and a position can be an age, which a reload does not move.
from t import *


def now_ms() -> int:
    return time.time_ns() // 1000000


def add(value: str, timestamp: int) -> None:
    append("aged/0.json", json.dumps({"value": value, "timestamp": timestamp}).encode() + b"\n")


def check_wait() -> None:
    make_topic("t", 2)
    append("t/0", b"a\nb\n")
    for name in ("0@1,wait=20ms", "0@1,wait=0", "all@-1,wait=0.01s.lines"):
        assert_eq(b"b\n", read("t/" + name), name)
    assert_eq(b"", read("t/all@latest,wait=10ms.json"))
    with opened(topic("t/0@2,wait=10ms"), os.O_RDONLY | os.O_NONBLOCK) as fd:
        assert_eq(b"", os.read(fd, 99))
        run(TOPICFS, "reload", MNT)
        append("t/0", b"c\n")
        assert_eq([b"c\n", b""], [os.read(fd, 99), os.read(fd, 99)])
    with opened(topic("t/all@latest,wait=1h"), os.O_RDONLY) as fd, Child(os.read, fd, 9) as reader:
        wait_until(reader.is_waiting)
        append("t/1", b"d\n")
        assert_eq(b"d\n", reader.result())
    for name in ("0@0,wait=5", "0@0..,wait=1s", "0@wait=1s", "0@0,wait=1s,wait=1s", "0@0,take=1"):
        assert_errno("ENOENT", read, "t/" + name)
        assert_errors_line(re.escape(name) + ": .*POSITION,wait=DURATION")
    assert_errno("EPERM", append, "t/0@3,wait=1s", b"x\n")


def check_age() -> None:
    make_topic("aged")
    for minutes in (120, 30, 1):
        add(str(minutes), now_ms() - minutes * 60000)
    for name, wanted in (("all@-5m..", b"1\n"), ("0@-1.5h..-5m", b"30\n"), ("0@-0s..", b""),
                         ("all@-5000w..-1h", b"120\n"), ("0@-1h,wait=0", b"30\n1\n")):
        assert_eq(wanted, read("aged/" + name), name)
    assert_eq(["1"], [r["value"] for r in records("aged/all@-5m..json")])
    assert_errno("ENOENT", read, "aged/0@-5x..")
    make_group("g")
    put("g/seek", "aged -1h\n")
    assert_eq(1, committed("g", "aged"))


def check_age_is_fixed() -> None:
    name = "aged/all@-10s,wait=0"
    with opened(topic(name), os.O_RDONLY) as fd:
        opened_ms = now_ms()
        add("edge", opened_ms - 10000)
        wait_until(lambda: read(name) == b"", what="a new open has a later start")
        run(TOPICFS, "reload", MNT)
        assert_eq(b"", read(name))
        assert_eq(b"edge\n", os.read(fd, 99))


with Broker():
    check_wait()
    check_age()
    check_age_is_fixed()
