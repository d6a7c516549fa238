#!/usr/bin/env python3
# Consumers receive batches in the producer's codec, and clients can decompress them.
from t import *
from clients import *
from kafka_wire import Connection, Transactional, fetch_body, fetched, settled

import confluent_kafka
from kafka.record.util import calc_crc32c

CODECS = {"gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}
# More than one block of lz4 and of snappy.
VALUES = [b"%d " % i * 1000 for i in range(50)]

with Broker("--set", "compression.type=uncompressed") as broker, Kafka() as kafka:
    via = Connection(kafka.port)
    for name, codec in CODECS.items():
        make_topic(name)
        records = batch_of(VALUES, compression=codec)
        if name == "zstd":
            assert_eq(76, via.produce(b"zstd", records), "zstd in Produce v3")
        assert_eq(0, via.produce(name.encode(), records, version=7))
        for version in (4, 10):
            batches = fetched(via.ask(1, version, fetch_body(name.encode(), 0, version)), version)
            wanted = CODECS["lz4"] if name == "zstd" and version < 10 else codec
            assert_eq({wanted}, {b.compression_type for b in batches}, name)
            assert all(b.validate_crc() for b in batches)
            assert_eq(VALUES, [r.value for b in batches for r in b])

    consumer = confluent_kafka.Consumer({"bootstrap.servers": kafka.address, "group.id": "g",
                                         "check.crcs": True, "fetch.wait.max.ms": 10})
    consumer.assign([confluent_kafka.TopicPartition(name, 0, 0) for name in CODECS])
    got = consumer.consume(len(CODECS) * len(VALUES), 20)
    consumer.close()
    for name in CODECS:
        assert_eq(VALUES, [m.value() for m in got if m.topic() == name], name)

    # Recent batches keep the producer's bytes, unless some clients could not decompress those.
    make_topic("same")
    kept, padded = batch_of(VALUES[:9], compression=1), bytearray(batch_of(VALUES, compression=1))
    padded += b"junk"
    padded[8:12] = struct.pack(">i", len(padded) - 12)
    padded[17:21] = struct.pack(">I", calc_crc32c(bytes(padded[21:])))
    for records in (batch_of([b"z" * 200], compression=1), kept, bytes(padded)):
        assert_eq(0, via.produce(b"same", records))
    response = via.ask(1, 4, fetch_body(b"same", 0))
    assert kept[61:] in response and b"junk" not in response
    assert_eq([b"z" * 200, *VALUES[:9], *VALUES], [r.value for b in fetched(response) for r in b])

    # The cached bytes are not used for part of a batch, or once the stored records differ.
    def values_at(name, offset):
        batches = fetched(via.ask(1, 4, fetch_body(name, offset)))
        assert all(b.validate_crc() for b in batches)
        return [(r.offset, r.value) for b in batches for r in b]

    assert_eq(list(enumerate(VALUES[2:9], 3)), values_at(b"same", 3)[:7])
    os.rmdir(MNT + "/topics/same")
    make_topic("same")
    append("same/0", b"new\n" * 20)
    assert_eq([(i, b"new") for i in range(1, 20)], values_at(b"same", 1), "a recreated topic")
    for _ in range(2):
        assert_eq(0, via.produce(b"same", batch_of(VALUES[:9], 7, 0, 0, compression=1)))
    append("same/0", b"last\n" * 9)
    assert_eq(VALUES[:9] + [b"last"] * 9, [v for _, v in values_at(b"same", 20)], "a retry")
    make_topic("stamped")
    configure("stamped", "message.timestamp.type=LogAppendTime")
    assert_eq(0, via.produce(b"stamped", kept))
    assert_eq([1], [b.timestamp_type for b in fetched(via.ask(1, 4, fetch_body(b"stamped", 0)))])

    # Each batch keeps its codec: plain and idempotent producers, the mount, and a transaction.
    make_topic("t")
    assert_eq(0, via.produce(b"t", batch_of(VALUES[:1], compression=1)))
    append("t/0", VALUES[0] + b"\n")
    assert_eq(0, via.produce(b"t", batch_of(VALUES[:1], 7, 0, 0, compression=2)))
    assert_eq(0, via.produce(b"t", batch_of(VALUES[:1])))
    p = Transactional(via, b"p")
    assert_eq([0, 0, 0], [p.begin(), p.produce(0, VALUES[0], codec=3), p.produce(1, VALUES[0])])
    assert_eq([1, 0, 2, 0], via.codecs(b"t"))
    broker.restart()
    p.via = via = Connection(kafka.port)
    assert_eq(0, settled(p.commit))
    assert_eq([1, 0, 2, 0, 3, 3], via.codecs(b"t"), "after a restart")
    configure("t", "compression.type=zstd")
    assert_eq([4] * 6, via.codecs(b"t"), "with compression.type")
