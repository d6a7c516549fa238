#!/usr/bin/env python3
# flags: slow
# A producer's state survives kill -9, even after other writers have appended a lot of data.
from t import *


def size(name):
    return os.stat(topic(f"t/producers/{name}")).st_size


with Broker() as broker:
    make_topic("t", 1, "segment.bytes=4000000")
    append("t/producers/a", b"one\ntw")
    append("t/producers/b", b"begin")
    # Completing a line also clears its buffered first part.
    append("t/producers/d", b"li")
    append("t/producers/d", b"ne\n")
    for turn in range(3):
        for _ in range(12):
            append("t/0", b"%01000d\n" % turn * 1000)
        broker.kill()
        broker.start()
        assert_eq((6 + turn, 5, 5), (size("a"), size("b"), size("d")))
        append("t/producers/a", b"o")
    # Several lines in quick succession, one of them split across two writes.
    for number in range(30):
        with opened(topic(f"t/producers/e{number}"), os.O_WRONLY | os.O_APPEND) as fd:
            for piece in (b"one\n", b"two\n", b"thr", b"ee\n", b"four\n"):
                os.write(fd, piece)
    broker.kill()
    broker.start()
    assert_eq([19] * 30, [size(f"e{number}") for number in range(30)])
    # A recent write whose records have already been deleted from the log.
    append("t/producers/d", b"gone\n")
    with open(MNT + "/cluster/control", "w") as f:
        f.write("delete-records t 0 latest\n")
    broker.kill()
    broker.start()
    assert_eq(10, size("d"))
    broker.restart()
    append("t/producers/a", b"\n")
    assert_eq(b"twooo\n", read("t/0"))
    broker.kill()
    broker.start()
    assert_eq((10, 5), (size("a"), size("b")))
