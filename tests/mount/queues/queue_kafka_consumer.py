#!/usr/bin/env python3
# flags: slow
# Kafka consumers that use a queue as their group get an error instead of retrying for ever, and so
# does a commit. The queue is unchanged.
from clients import Kafka
from queues import *

# isort: split
import confluent_kafka
import kafka as kafka_python
from confluent_kafka import KafkaError, KafkaException


def confluent(**settings):
    return contextlib.closing(confluent_kafka.Consumer(
        {"bootstrap.servers": gateway.address, "group.id": "q", "enable.auto.commit": False,
         "auto.offset.reset": "earliest"} | settings))


def python():
    return contextlib.closing(kafka_python.KafkaConsumer(
        bootstrap_servers=gateway.address, group_id="q", enable_auto_commit=False))


def raised(kind, call):
    try:
        call()
    except kind as e:
        return e
    return fail(f"no {kind.__name__}")


with Broker(), Kafka() as gateway:
    make_topic("t")
    append("t/0", b"a\nb\n")
    make_queue("q")
    for protocol, text in (("classic", "Inconsistent group protocol"),
                           ("consumer", "group id does not exist")):
        with confluent(**{"group.protocol": protocol}) as c:
            c.subscribe(["t"])
            error = c.poll(30).error()
            assert text in error.str(), error
    with confluent() as c:
        error = raised(KafkaException, lambda: c.commit(
            offsets=[confluent_kafka.TopicPartition("t", 0, 1)], asynchronous=False))
        assert_eq(KafkaError.GROUP_ID_NOT_FOUND, error.args[0].code())
    with python() as c:
        c.subscribe(["t"])
        raised(kafka_python.errors.InconsistentGroupProtocolError, lambda: c.poll(30000))
    with python() as c:
        raised(kafka_python.errors.GroupIdNotFoundError, lambda: c.commit(
            {kafka_python.TopicPartition("t", 0): kafka_python.OffsetAndMetadata(1, "", -1)}))
    with Worker("q") as w:
        assert_eq(1, w.take("a")["deliveries"])
