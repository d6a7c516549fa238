#!/usr/bin/env python3
# A range whose size was still unknown at a lost connection shares its index, so that the next
# connection need not render the same records again.
import files_wire as w
import thin_files as x
from t import *

LINES = (b"x" * 999 + b"\n") * 1000


def read_len():
    with open(f"/proc/{broker.pid}/io", encoding="utf-8") as f:
        return int(f.readline().split()[1])


def cost_of_size():
    channel = x.Channel(DATA).open("topics/t/0@2...json").move(DATA)
    before = read_len()
    size = channel.ask(w.FSTAT).value
    cost = read_len() - before
    channel.ask(w.CLOSE)
    channel.close()
    return size, cost


with Broker() as broker:
    make_topic("t")
    # The broker must not be able to keep all records in its memory.
    for _ in range(48):
        append("t/0", LINES)
    (size, first), (same_size, second) = cost_of_size(), cost_of_size()
    assert_eq([len(read("t/0@2...json"))] * 2, [size, same_size])
    assert second <= first / 2, (first, second)
