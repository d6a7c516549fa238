#!/usr/bin/env python3
# The offsets of one OffsetCommit are committed with one append, however many partitions it names.
# If one of them is invalid, it alone fails.
from t import *
from clients import *
from kafka_wire import array, pack

PARTITIONS = 100
UNKNOWN_PARTITION = 3


def commit(offsets):
    """Returns the error code of each partition."""
    entries = [pack("iq", p, offset) + short(b"") for p, offset in enumerate(offsets)]
    request = short(b"g") + pack("i", -1) + short(b"") + pack("q", -1) + \
        array(short(b"t") + array(*entries))
    response = kafka.ask(8, 2, request)[-6 * len(offsets):]
    return [error for _, error in struct.iter_unpack(">ih", response)]


def batch_cnt():
    total = 0
    for directory in os.listdir(DATA):
        if directory.startswith("__consumer_offsets-"):
            for name in os.listdir(f"{DATA}/{directory}"):
                if name.endswith(".meta"):
                    with open(f"{DATA}/{directory}/{name}", "rb") as f:
                        total += f.read().count(b"TFSB")
    return total


with Broker(), Kafka() as kafka:
    make_topic("t", PARTITIONS)
    append("t/0", b"a\nb\n")
    assert_eq([0], commit([0]))
    before = batch_cnt()
    assert_eq([0] * PARTITIONS, commit([1] + [0] * (PARTITIONS - 1)))
    assert_eq(before + 1, batch_cnt())
    assert_eq([1, 0], [committed("g", "t", p) for p in (0, PARTITIONS - 1)])
    assert_eq([0] * PARTITIONS + [UNKNOWN_PARTITION], commit([2] + [0] * PARTITIONS))
    assert_eq([2, 0], [committed("g", "t", p) for p in (0, 1)])
