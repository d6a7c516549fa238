#!/usr/bin/env python3
# Not run on a follower: only the coordinator has the metrics of groups.
# Partitions that are added while a group is inactive are read from their start, even with
# auto.offset.reset=latest and across a broker crash. The lag counts the records that a member would
# receive, even before the first commit, and /metrics agrees.
from t import *


def rows(name):
    """Returns {(topic, partition): (committed, end, lag)}."""
    return {(row.split()[0], int(row.split()[1])): tuple(row.split()[2:5])
            for row in get(name + "/lag").splitlines()[1:]}


def measured(name):
    with open(MNT + "/metrics", encoding="utf-8") as f:
        return {(t, int(p)): int(n) for t, p, n in
                re.findall(rf'^topicfs_group_lag_records{{group="{name}",topic="(.*)",'
                           r'partition="(.*)"} (.*)$', f.read(), re.M)}


def given(name):
    got = b""
    with opened(group(name + "/topics/t"), os.O_RDONLY | os.O_NONBLOCK) as fd:
        while True:
            try:
                got += os.read(fd, 1000)
            except BlockingIOError:
                return sorted(got.split())


def assert_lag(name, *want):
    """`want` is the expected lag of each partition of t."""
    assert_eq(want, tuple(int(row[2]) for row in rows(name).values()), name)
    assert_eq(want, tuple(measured(name).values()), name)


with Broker() as broker:
    make_topic("t")
    append("t/0", b"old\n")
    for name in ("earliest", "latest", "none"):
        make_group(name, "auto.offset.reset=" + name)
        assert_eq({}, rows(name), "nobody knows what it is about")
    with opened(group("earliest/topics/t"), os.O_RDONLY) as fd:
        assert_eq({("t", 0): ("-", "1", "1")}, rows("earliest"), "before the first commit")
    assert_eq([b"old"], given("earliest"))
    assert_eq([], given("latest"))
    with opened(group("none/topics/t"), os.O_RDONLY) as fd:
        assert_errno("ESTALE", os.read, fd, 100)
    configure("t", "num.partitions=3")
    append("t/0", b"a\n")
    append("t/1", b"b\nc\n")
    append("t/2", b"d\n")
    broker.kill()
    broker.start()
    for name, at_0 in (("earliest", 1), ("latest", 1), ("none", 2)):
        assert_lag(name, at_0, 2, 1)
        if name != "none":
            assert_eq([b"a", b"b", b"c", b"d"], given(name))
            assert_lag(name, 0, 0, 0)

    # Two members join together. One member's offsets do not make the other's partitions look new.
    make_group("two", "auto.offset.reset=latest")
    with opened(group("two/topics/t"), os.O_RDONLY | os.O_NONBLOCK) as one, \
            opened(group("two/topics/t"), os.O_RDONLY | os.O_NONBLOCK) as two:
        for fd in one, two:
            assert_errno("EAGAIN", os.read, fd, 100)
        assert_lag("two", 0, 0, 0)
    # A manual commit before the first member joins does not make the other partitions look new.
    make_group("hand", "auto.offset.reset=latest")
    put("hand/commit", "t 0 1\n")
    assert_lag("hand", 1, 0, 0)
    assert_eq([b"a"], given("hand"))
    # If the end offsets are unknown because the broker was killed, they are determined later.
    make_group("late", "auto.offset.reset=latest")
    broker.kill()
    broker.start()
    assert_eq([], given("late"))
    for i in range(3):
        append(f"t/{i}", b"new\n")
    assert_lag("late", 1, 1, 1)
    assert_eq([b"new"] * 3, given("late"))
