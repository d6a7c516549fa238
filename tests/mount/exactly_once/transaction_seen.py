#!/usr/bin/env python3
# flags: thin
# A concurrent reader sees each transaction atomically: the records of two topics, and the offset.
from t import *

ID = MNT + "/transactions/pay"
CNT = 60


def work():
    with opened(ID + "/control", os.O_RDWR) as control:
        for i in range(1, CNT + 1):
            os.write(control, b"begin")
            for name, text in (("topics/a/0", "x\n"), ("topics/b/0", "x\n"),
                               ("offsets/g", f"in 0 {i}\n")):
                with opened(f"{ID}/{name}", os.O_WRONLY) as fd:
                    os.write(fd, text.encode())
            os.write(control, b"commit")


def size(name):
    return os.stat(topic(name + "/0")).st_size // 2


with Broker() as broker:
    for name in ("in", "a", "b"):
        make_topic(name)
    append("in/0", b"x\n" * CNT)
    make_group("g", "commit=manual")
    os.mkdir(ID)
    with Child(work) as worker, opened(topic("b/0@earliest"), os.O_RDONLY) as stream:
        seen = 0
        while seen < CNT:
            # A blocked reader wakes up only when the whole transaction is visible.
            seen += len(os.read(stream, 1 << 20)) // 2
            found = [seen, size("a"), committed("g", "in"), size("b"), size("a"),
                     committed("g", "in")]
            assert_eq(sorted(found), found, "what was seen one after the other")
        worker.result()
    assert_eq([CNT] * 3, [size("a"), size("b"), committed("g", "in")])
