#!/usr/bin/env python3
# A group has members of one kind at a time: shell loops are refused while Kafka's clients have it,
# and these while there are loops. What either has committed the other goes on at.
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
    """Of a record, or of an error."""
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
    # Its members commit back, too.
    client.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 1)], asynchronous=False)
    assert_eq(1, committed("g", "t"))
    client.close()
    with opened(group("g/topics/t"), os.O_RDONLY) as loop:
        assert_eq(b"two\nthree\n", os.read(loop, 100))
        client = consumer(kafka)
        assert_eq(confluent_kafka.KafkaError.INCONSISTENT_GROUP_PROTOCOL, next_value(client))
        client.close()
        # Who is no member may look, and commit forward.
        assert_eq(1, committed("g", "t"))
    # A member that dies gives the group back when its session is over.
    with Child(lambda: (next_value(consumer(kafka, session_timeout_ms=3000,
                                            heartbeat_interval_ms=200)),
                        signal.pause())) as dies:
        wait_until(lambda: "exclusive" in state("g"), 30)
        dies.kill()
        wait_until(lambda: "exclusive" not in state("g"), 30)
    assert_eq(["Empty"], [state("g")["state"]])
