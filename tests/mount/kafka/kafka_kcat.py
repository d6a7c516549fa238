#!/usr/bin/env python3
# flags: slow timeout=120
# kcat works unchanged. `cat` reads the records that kcat produces, and kcat reads the mount's.
from t import *
from clients import *


def consumed(kafka, *argv):
    """Returns kcat's output for a topic, up to its end."""
    return kafka.kcat("-C", "-q", "-e", *argv).decode().splitlines()


with Broker(), Kafka() as kafka:
    # The first record creates the topic, as clients expect.
    kafka.kcat("-P", "-t", "made", stdin=b"one\ntwo\n")
    assert_eq(b"one\ntwo\n", read("made/0"))

    make_topic("t", 2)
    append("t/1", b"by hand\n")
    kafka.kcat("-P", "-t", "t", "-p", "1", "-k", "anna", "-H", "a=1", "-H", "a=2", stdin=b"chair\n")
    kafka.kcat("-P", "-t", "t", "-p", "1", "-K", ":", "-Z", stdin=b"gone:\n")
    got = records("t/1.json")
    assert_eq(["by hand", "chair", None], [r["value"] for r in got])
    assert_eq(("anna", [("a", "1"), ("a", "2")]),
              (got[1]["key"], [(h["name"], h["value"]) for h in got[1]["headers"]]))
    assert_eq(["0 NULL 7 by hand", "1 anna 5 chair", "2 gone -1 NULL"],
              consumed(kafka, "-t", "t", "-p", "1", "-Z", "-f", "%o %k %S %s\n"))

    # Metadata listings, and the start and end offsets of partitions.
    listed = json.loads(kafka.kcat("-L", "-J"))
    assert_eq([{"name": "127.0.0.1:%d" % kafka.port, "id": 1}], listed["brokers"])
    assert_eq({"made": 1, "t": 2}, {t["topic"]: len(t["partitions"]) for t in listed["topics"]})
    assert_eq(b"t [1] offset 0\n", kafka.kcat("-Q", "-t", "t:1:-2"))
    assert_eq(b"t [1] offset 3\n", kafka.kcat("-Q", "-t", "t:1:-1"))

    # All four compression types, with batches that exceed one write after decompression.
    lines = b"".join(b"%06d %s\n" % (i, b"x" * 100) for i in range(15000))
    for kind in ("none", "gzip", "snappy", "lz4", "zstd"):
        make_topic(kind)
        kafka.kcat("-P", "-t", kind, "-z", kind, "-X", "batch.size=4000000", "-X",
                   "message.max.bytes=5000000", "-X", "linger.ms=500", stdin=lines)
        assert read(kind + "/0") == lines, kind
    assert_eq(15000, len(consumed(kafka, "-t", "zstd")))

    # By offset, from the end, and by time.
    make_topic("times")
    append("times/0.json", b"".join(b'{"value":%d,"timestamp":%d}\n' % (i, 1770028200000 + i * 1000)
                                    for i in range(10)))
    assert_eq(["7", "8", "9"], consumed(kafka, "-t", "times", "-o", "7"))
    assert_eq(["8", "9"], consumed(kafka, "-t", "times", "-o", "-2"))
    assert_eq(["3", "4", "5"], consumed(kafka, "-t", "times", "-o", "s@1770028202500", "-o",
                                        "e@1770028206000"))
    assert_eq(b"times [0] offset 5\n", kafka.kcat("-Q", "-t", "times:0:1770028205000"))

    # Large records, up to the topic's limit.
    make_topic("large", 1, "max.message.bytes=4000000")
    large = b"y" * 3000000
    big = ("-X", "message.max.bytes=10000000")
    kafka.kcat("-P", "-t", "large", *big, stdin=large)
    assert read("large/0") == large + b"\n"
    assert kafka.kcat("-C", "-q", "-e", "-t", "large", *big) == large + b"\n"
    kafka.kcat("-P", "-t", "large", *big, stdin=b"y" * 5000000, status=1)
    assert_eq(1, len(records("large/0.json")))
