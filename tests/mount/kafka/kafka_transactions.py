#!/usr/bin/env python3
# The records and offsets of a transactional producer become visible to every reader at the commit,
# or never. A new producer with the same ID fences the previous one.
from t import *
from clients import *

import confluent_kafka
from kafka import KafkaProducer


def producer(kafka, **settings):
    p = confluent_kafka.Producer({"bootstrap.servers": kafka.address, "transactional.id": "copy",
                                  **{k.replace("_", "."): v for k, v in settings.items()}})
    p.init_transactions(30)
    return p


def send(p, *values):
    for value in values:
        p.produce("out", value=value, partition=len(value) % 2)
    assert_eq(0, p.flush(30))


def next_message(c):
    def look():
        message = c.poll(1)
        return message if message and not message.error() else None
    return wait_until(look, 60, "a record comes")


def copies(kafka, group_name, protocol):
    """Copies the records that the group receives, in transactions."""
    c = confluent_kafka.Consumer({"bootstrap.servers": kafka.address, "group.id": group_name,
                                  "group.protocol": protocol, "enable.auto.commit": False,
                                  "auto.offset.reset": "earliest",
                                  "isolation.level": "read_committed"})
    c.subscribe(["in"])
    before = read("out/all")
    p = producer(kafka)
    for commits in (False, True):
        message = next_message(c)
        p.begin_transaction()
        send(p, message.value() + b" copied for " + group_name.encode())
        place = confluent_kafka.TopicPartition("in", 0, message.offset() + 1)
        p.send_offsets_to_transaction([place], c.consumer_group_metadata(), 30)
        assert_eq(before, read("out/all"))
        if commits:
            p.commit_transaction(30)
        else:
            p.abort_transaction(30)
            assert_eq(b"", get(f"{group_name}/offsets/in/0").encode()
                      if os.path.exists(group(f"{group_name}/offsets/in/0")) else b"")
            c.seek(confluent_kafka.TopicPartition("in", 0, 0))
    assert_eq(1, committed(group_name, "in"))
    assert_eq(before + b"one copied for %s\n" % group_name.encode(), read("out/all"))
    c.close()


def chosen(kafka):
    """A consumer that assigns its own partitions is not a member of its group."""
    c = confluent_kafka.Consumer({"bootstrap.servers": kafka.address, "group.id": "chosen"})
    c.assign([confluent_kafka.TopicPartition("in", 0, 0)])
    assert_eq(b"one", next_message(c).value())
    p = producer(kafka)
    p.begin_transaction()
    p.send_offsets_to_transaction([confluent_kafka.TopicPartition("in", 0, 1)],
                                  c.consumer_group_metadata(), 30)
    p.commit_transaction(30)
    c.close()
    assert_eq(1, committed("chosen", "in"))


def next_one(p, value):
    """The open transaction is lost. The producer is asked to abort, and continues."""
    try:
        p.commit_transaction(60)
        fail("a transaction that was lost is committed")
    except confluent_kafka.KafkaException as e:
        assert e.args[0].txn_requires_abort(), e
    p.abort_transaction(60)
    p.begin_transaction()
    send(p, value)
    p.commit_transaction(60)


with Broker() as broker, Kafka() as kafka:
    make_topic("in")
    make_topic("out", 2)
    append("in/0", b"one\ntwo\n")
    first = producer(kafka)
    first.begin_transaction()
    send(first, b"a", b"bb")
    assert_eq(b"", read("out/0") + read("out/1"))
    first.commit_transaction(30)
    assert_eq([b"bb\n", b"a\n"], [read("out/0"), read("out/1")])
    first.begin_transaction()
    send(first, b"never")
    first.abort_transaction(30)
    first.begin_transaction()
    send(first, b"dddd")
    second = producer(kafka, compression_type="zstd")
    try:
        first.commit_transaction(30)
        fail("a producer that was fenced has committed")
    except confluent_kafka.KafkaException as e:
        assert e.args[0].fatal(), e
    second.begin_transaction()
    send(second, b"ffffff" * 100)
    second.commit_transaction(30)
    assert_eq([b"bb\n" + b"ffffff" * 100 + b"\n", b"a\n"], [read("out/0"), read("out/1")])
    for protocol in ("classic", "consumer"):
        copies(kafka, protocol, protocol)

    chosen(kafka)

    # Another client library.
    other = KafkaProducer(bootstrap_servers=kafka.address, transactional_id="python")
    other.init_transactions()
    for end in (other.abort_transaction, other.commit_transaction):
        other.begin_transaction()
        other.send("in", b"%d" % (end == other.commit_transaction), partition=0)
        end()
    other.close()
    assert_eq(b"one\ntwo\n1\n", read("in/0"))

    made = read("out/0")
    second = producer(kafka)
    for turn, end in enumerate((lambda: os.kill(broker.pid, signal.SIGKILL), broker.restart)):
        second.begin_transaction()
        send(second, b"lost")
        end()
        next_one(second, b"%d." % turn)
    second.begin_transaction()
    send(second, b"lost")
    kafka.stop()
    with Kafka(listen=kafka.address):
        next_one(second, b"2.")
    assert_eq(made + b"0.\n1.\n2.\n", read("out/0"))
