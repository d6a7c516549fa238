#!/usr/bin/env python3
# OffsetFetch returns the offset and metadata of every partition, and does not open a file for each.
from t import *
from clients import *
from kafka_wire import array, pack

TOPICS, PARTITIONS = (b"a", b"bb"), range(100)
METADATA = {1: b"plain", 3: b'"quoted" \\ \t.', 4: "\u00fc".encode(), 6: b"\xff"}


def lookups():
    with open(MNT + "/metrics", encoding="utf-8") as f:
        return int(re.search(r'topicfs_requests_total{kind="lookup"} (\d+)', f.read())[1])


def offset(name, p):
    """Every third partition has no committed offset."""
    return -1 if p % 3 == 2 else (p + len(name)) % 4


def topics(partition):
    return array(*(short(name) + array(*(partition(name, p) for p in PARTITIONS))
                   for name in TOPICS))


with Broker(), Kafka() as kafka:
    make_group("g")
    for each in TOPICS:
        make_topic(each.decode(), len(PARTITIONS))
        for number in PARTITIONS:
            append(f"{each.decode()}/{number}", b"record\n" * 3)
            if offset(each, number) >= 0:
                with opened(group(f"g/offsets/{each.decode()}/{number}"), os.O_WRONLY) as fd:
                    os.write(fd, b"%d %s\n" % (offset(each, number), METADATA.get(number, b"")))
    before = lookups()
    response = kafka.ask(9, 2, short(b"g") + topics(lambda name, p: pack("i", p)))
    assert lookups() - before < len(PARTITIONS), lookups() - before
    assert_eq(topics(lambda name, p: pack("iq", p, offset(name, p)) + short(METADATA.get(p, b""))
                     + pack("h", 0)) + pack("h", 0), response)
