#!/usr/bin/env python3
# flags: slow timeout=120
# A group has one kind of member at a time. Shell loops are rejected while Kafka clients hold the
# group, and the reverse. Each kind resumes at the offsets that the other committed.
from t import *
from clients import *

import confluent_kafka


def consumer(kafka, **settings):
    c = confluent_kafka.Consumer({
        "bootstrap.servers": kafka.address, "group.id": "g", "auto.offset.reset": "earliest",
        "enable.auto.commit": False, **{k.replace("_", "."): v for k, v in settings.items()}})
    c.subscribe(["t"])
    return c


def next_value(c, limit_s=40):
    """Returns the next record's value, or the next error code."""
    deadline = time.monotonic() + limit_s
    while time.monotonic() < deadline:
        message = c.poll(1)
        if message:
            return message.error().code() if message.error() else message.value()
    return fail("nothing came")


with Broker() as broker, Kafka() as kafka:
    make_topic("t")
    append("t/0", b"one\ntwo\nthree\n")
    client = consumer(kafka)
    assert_eq(b"one", next_value(client))
    assert_eq("kafka@" + kafka.address, state("g")["exclusive"])
    assert_errno("EBUSY", os.open, group("g/topics/t"), os.O_RDONLY)
    assert_errors_line(" EBUSY .*groups/g/topics/t: kafka@.* holds this group exclusively")
    assert_eq(b"two", next_value(client))
    client.commit(asynchronous=False)
    assert_eq(2, committed("g", "t"))
    # Kafka members can also commit an earlier offset.
    client.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 1)], asynchronous=False)
    assert_eq(1, committed("g", "t"))
    client.close()
    with opened(group("g/topics/t@commit=next-read"), os.O_RDONLY) as loop:
        assert_eq(b"two\nthree\n", os.read(loop, 100))
        client = consumer(kafka)
        assert_eq(confluent_kafka.KafkaError.INCONSISTENT_GROUP_PROTOCOL, next_value(client))
        client.close()
        # A non-member may read the offsets and commit later ones.
        assert_eq(1, committed("g", "t"))
    # A crashed member releases the group when its session expires.
    with Child(lambda: (next_value(consumer(kafka, session_timeout_ms=3000,
                                            heartbeat_interval_ms=200)),
                        signal.pause())) as dies:
        wait_until(lambda: "exclusive" in state("g"), 30)
        dies.kill()
        wait_until(lambda: "exclusive" not in state("g"), 30)
    assert_eq(["Empty"], [state("g")["state"]])
