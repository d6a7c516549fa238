#!/usr/bin/env python3
# flags: timeout=120
# confluent-kafka and kafka-python work unchanged. Records from either client can be read by the
# other and by `cat`: with every compression type, with and without idempotence, in groups, and by
# timestamp.
from t import *
from clients import *

import confluent_kafka
import kafka as kafka_python

KINDS = ("none", "gzip", "snappy", "lz4", "zstd")
HEADERS = [("a", b"1"), ("a", b"\xff")]


def python_produce(address, topic_name, kind, idempotent):
    producer = kafka_python.KafkaProducer(
        bootstrap_servers=address, compression_type=None if kind == "none" else kind,
        enable_idempotence=idempotent)
    sent = [producer.send(topic_name, key=b"k%d" % i, value=b"%s %d" % (kind.encode(), i),
                          headers=HEADERS, timestamp_ms=1770028200000 + i) for i in range(50)]
    offsets = [s.get(20).offset for s in sent]
    producer.close()
    assert_eq(list(range(offsets[0], offsets[0] + 50)), offsets)


def confluent_produce(address, topic_name, kind, idempotent):
    producer = confluent_kafka.Producer({
        "bootstrap.servers": address, "compression.type": kind, "enable.idempotence": idempotent})
    told = []
    for i in range(50):
        producer.produce(topic_name, key=b"k%d" % i, value=b"%s %d" % (kind.encode(), i),
                         headers=HEADERS, timestamp=1770028200000 + i,
                         on_delivery=lambda error, message: told.append((error, message.offset())))
    assert_eq(0, producer.flush(20))
    assert_eq([None] * 50, [error for error, _ in told])
    offsets = [offset for _, offset in told]
    assert_eq(list(range(offsets[0], offsets[0] + 50)), offsets)


def python_consume(address, topic_name, cnt):
    consumer = kafka_python.KafkaConsumer(topic_name, bootstrap_servers=address, group_id="python",
                                          auto_offset_reset="earliest", consumer_timeout_ms=20000)
    got = [(m.key, m.value, list(m.headers), m.timestamp)
           for _, m in zip(range(cnt), consumer)]
    consumer.close()
    return got


def confluent_consume(address, topic_name, cnt):
    consumer = confluent_kafka.Consumer({"bootstrap.servers": address, "group.id": "confluent",
                                         "auto.offset.reset": "earliest"})
    consumer.subscribe([topic_name])
    got = []
    while len(got) < cnt:
        message = consumer.poll(20)
        assert message and not message.error(), message and message.error()
        got.append((message.key(), message.value(), message.headers(), message.timestamp()[1]))
    consumer.close()
    return got


def refused(address, error, said, value, **how):
    producer = kafka_python.KafkaProducer(bootstrap_servers=address)
    try:
        producer.send("t", value, **how).get(20)
        fail(f"{value[:20]} {how} was taken")
    except error as e:
        assert said in str(e), e
    producer.close()


with Broker(), Kafka() as kafka:
    make_topic("t")
    for kind in KINDS:
        python_produce(kafka.address, "t", kind, kind != "gzip")
        confluent_produce(kafka.address, "t", kind, kind != "gzip")
    want = [(b"k%d" % i, b"%s %d" % (kind.encode(), i), HEADERS, 1770028200000 + i)
            for kind in KINDS for _ in range(2) for i in range(50)]
    assert_eq(b"".join(value + b"\n" for _, value, _, _ in want), read("t/0"))
    assert_eq(want, python_consume(kafka.address, "t", len(want)))
    assert_eq(want, confluent_consume(kafka.address, "t", len(want)))
    # Closing a consumer commits, and the mount shows the offsets.
    assert_eq([500, 500], [committed(name, "t") for name in ("python", "confluent")])

    # Lookup by timestamp, and metadata stored with an offset.
    consumer = kafka_python.KafkaConsumer(bootstrap_servers=kafka.address, group_id="python")
    part = kafka_python.TopicPartition("t", 0)
    found = consumer.offsets_for_times({part: 1770028200007})[part]
    assert_eq((7, 1770028200007), (found.offset, found.timestamp))
    assert_eq(None, consumer.offsets_for_times({part: 1770028200000000})[part])
    assert_eq(({part: 0}, {part: 500}),
              (consumer.beginning_offsets([part]), consumer.end_offsets([part])))
    consumer.assign([part])
    consumer.seek(part, 7)
    assert_eq(b"none 7", next(consumer).value)
    consumer.close()
    # The Java client's last Fetch names no partition. It returns without its one-minute wait.
    assert kafka.ask(1, 4, struct.pack(">iiiibi", -1, 60000, 1, 1 << 20, 0, 0))

    # The topic's settings apply, and the client receives the mount's error message.
    configure("t", "max.message.bytes=1000")
    refused(kafka.address, kafka_python.errors.MessageSizeTooLargeError, "max.message.bytes",
            b"x" * 2000)
    # A timestamp in seconds would date the record to 1970, and retention would soon delete it.
    refused(kafka.address, kafka_python.errors.InvalidRecordError, "in seconds", b"x",
            timestamp_ms=1770028200)
