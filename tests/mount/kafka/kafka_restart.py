#!/usr/bin/env python3
# flags: slow timeout=180
# Consumers and producers survive a restart of the broker and a restart of its gateway.
import threading

from t import *
from clients import *
from three import reserved_address

import confluent_kafka

told = []


def next_value(consumer):
    """Returns the next value. Errors that the consumer reports until then are transient."""
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        message = consumer.poll(1)
        if message and not message.error():
            return message.value()
    return fail("nothing came")


def send(producer, value):
    producer.produce("t", value=value, on_delivery=lambda error, _: told.append(error))
    assert_eq(0, producer.flush(60))


def commits(consumer):
    """Commits, and returns the committed offset. A member that is new to the gateway receives its
    uncommitted records again."""
    consumer.poll(0.1)
    try:
        consumer.commit(asynchronous=False)
    except confluent_kafka.KafkaException:
        pass
    return committed("g", "t")


def ask_on(kafka):
    """Requests a topic's metadata until the gateway stops responding, and collects the errors."""
    while answer := kafka.ask(3, 4, struct.pack(">i", 1) + short(b"t") + b"\0"):
        errors.add(answer[:answer.index(short(b"t"))][-2:])


with Broker() as broker:
    make_topic("t")
    with Kafka(listen=reserved_address()) as kafka:
        producer = confluent_kafka.Producer({"bootstrap.servers": kafka.address,
                                             "enable.idempotence": True})
        consumer = confluent_kafka.Consumer({"bootstrap.servers": kafka.address, "group.id": "g",
                                             "auto.offset.reset": "earliest"})
        consumer.subscribe(["t"])
        send(producer, b"one")
        assert_eq(b"one", next_value(consumer))
        broker.restart()
        send(producer, b"two")
        assert_eq(b"two", next_value(consumer))
        consumer.commit(asynchronous=False)
    with Kafka(listen=kafka.address):
        send(producer, b"three")
        assert_eq(b"three", next_value(consumer))
        wait_until(lambda: commits(consumer) == 3, 60, "it has joined again, and may commit")
        consumer.close()
    assert_eq([None] * 3, told)
    assert_eq(b"one\ntwo\nthree\n", read("t/0"))
    assert_eq(3, committed("g", "t"))

# A client that sees a topic without partitions drops the ones that it reads, and later restarts
# them from scratch. A gateway whose broker is stopping must therefore not respond.
errors = set()
with Broker() as broker, Kafka() as kafka:
    askers = [threading.Thread(target=ask_on, args=(kafka,)) for _ in range(4)]
    for asker in askers:
        asker.start()
    wait_until(lambda: errors)
    broker.kill()
    for asker in askers:
        asker.join()
    assert_eq({b"\0\0"}, errors)
    broker.start()
