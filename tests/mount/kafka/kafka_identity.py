#!/usr/bin/env python3
# Clients see real topic and cluster ids, the broker's time with LogAppendTime, and the record with
# the largest timestamp. max.message.bytes applies to a batch as it was sent.
from clients import *
from t import *

import confluent_kafka as ck
from confluent_kafka.admin import AdminClient, OffsetSpec


def send(name, value, **fields):
    """Returns the delivery report."""
    reports = []
    producer.produce(name, value, partition=0, on_delivery=lambda *both: reports.append(both),
                     **fields)
    assert_eq(0, producer.flush(20))
    return reports[0]


def topic_id(name):
    return str(admin.describe_topics(ck.TopicCollection([name]))[name].result(20).topic_id)


def newest(name):
    wanted = {ck.TopicPartition(name, 0): OffsetSpec.max_timestamp()}
    (future,) = admin.list_offsets(wanted).values()
    return future.result(20).offset, future.result().timestamp


with Broker(), Kafka() as kafka:
    settings = {"bootstrap.servers": kafka.address, "log_level": 0}
    admin = AdminClient(settings)
    producer = ck.Producer({**settings, "compression.type": "gzip", "linger.ms": 0,
                            "message.max.bytes": 10000000})

    cluster_id = admin.list_topics(timeout=20).cluster_id
    with open(DATA + "/meta.properties", encoding="ascii") as f:
        assert f"\ncluster.id={cluster_id}\n" in f.read(), cluster_id
    make_topic("again")
    first = topic_id("again")
    os.rmdir(topic("again"))
    make_topic("again")
    assert topic_id("again") != first

    make_topic("times")
    assert_eq((-1, -1), newest("times"))
    now = int(time.time() * 1000)
    for age in (50, 10, 40, 20, 20, 30):
        send("times", b"x", timestamp=now - age)
    assert_eq((1, now - 10), newest("times"))
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"delete-records times 0 2\n")
    assert_eq((3, now - 20), newest("times"), "after the newest record was deleted")

    make_topic("stamped", 1, "message.timestamp.type=LogAppendTime")
    _, report = send("stamped", b"x", timestamp=1600000000000)
    stored_ms = newest("stamped")[1]
    assert_eq((ck.TIMESTAMP_LOG_APPEND_TIME, stored_ms), report.timestamp())
    assert stored_ms >= now
    assert_eq(("logappend", stored_ms), tuple(map(
        json.loads(kafka.kcat("-C", "-t", "stamped", "-eJq")).get, ("tstype", "ts"))))

    make_topic("large", 1, "max.message.bytes=100000")
    assert_eq(None, send("large", b"abc " * 750000)[0], "it fits as it was sent")
    assert_eq(b"abc " * 750000 + b"\n", read("large/0"))
    assert_eq(ck.KafkaError.MSG_SIZE_TOO_LARGE, send("large", os.urandom(150000))[0].code())
    assert_eq([(0, 1)], kafka.produce(b"large", batch_of([os.urandom(60000)] * 3)),
              "each record fits")
