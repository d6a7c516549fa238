#!/usr/bin/env python3
# flags: timeout=180
# The records and offsets of a transactional producer become visible to every reader at the commit,
# or never. A new producer with the same ID fences the previous one. An open transaction survives
# restarts of the broker and the gateway.
import concurrent.futures
import threading

from t import *
from clients import *
from three import reserved_address

import confluent_kafka
from kafka import KafkaProducer

UNSTABLE_OFFSET_COMMIT = 88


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


def pending(kafka):
    """The next owner of a partition does not read an offset that an open transaction holds."""
    settings = {"bootstrap.servers": kafka.address, "group.id": "chosen"}
    c = confluent_kafka.Consumer(settings)
    place = confluent_kafka.TopicPartition("in", 0, 2)
    p = producer(kafka)
    p.begin_transaction()
    p.send_offsets_to_transaction([place], c.consumer_group_metadata(), 30)
    assert_eq([{"topic": "in", "partition": 0}], json.loads(get("chosen/state"))["pending"])
    fetch = b"\0\7chosen\2\3in\2\0\0\0\0\0%c\0"
    for is_stable, want in ((0, (1, 0)), (1, (-1, UNSTABLE_OFFSET_COMMIT))):
        answer = kafka.ask(9, 7, fetch % is_stable)
        assert_eq(want, struct.unpack_from(">qxxxxxh", answer, 14))
    with opened(group("chosen/topics/in"), os.O_RDONLY) as fd, \
            concurrent.futures.ThreadPoolExecutor(1) as pool:
        thread = pool.submit(threading.get_native_id).result()
        reader = pool.submit(os.read, fd, 100)
        wait_until(lambda: reader.done() or is_waiting(thread))
        p.commit_transaction(30)
        append("in/0", b"three\n")
        assert_eq(b"three\n", reader.result())
    assert_eq(2, c.committed([place], 30)[0].offset)
    c.close()


def zombie(kafka):
    """A consumer that has left its group cannot commit offsets in a transaction."""
    c = confluent_kafka.Consumer({"bootstrap.servers": kafka.address, "group.id": "zombie",
                                  "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    c.subscribe(["in"])
    next_message(c)
    member = c.consumer_group_metadata()
    c.close()
    p = producer(kafka)
    p.begin_transaction()
    try:
        p.send_offsets_to_transaction([confluent_kafka.TopicPartition("in", 0, 1)], member, 30)
        fail("the offsets of a former member are accepted")
    except confluent_kafka.KafkaException as e:
        assert e.args[0].txn_requires_abort(), e
    p.abort_transaction(30)


with Broker() as broker, Kafka(listen=reserved_address()) as kafka:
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
    pending(kafka)
    zombie(kafka)

    # Another client library.
    other = KafkaProducer(bootstrap_servers=kafka.address, transactional_id="python")
    other.init_transactions()
    for end in (other.abort_transaction, other.commit_transaction):
        other.begin_transaction()
        other.send("in", b"%d" % (end == other.commit_transaction), partition=0)
        end()
    other.close()
    assert_eq(b"one\ntwo\nthree\n1\n", read("in/0"))

    made = read("out/0")
    second = producer(kafka)
    second.begin_transaction()
    for turn, end in enumerate((lambda: os.kill(broker.pid, signal.SIGKILL), broker.restart)):
        send(second, b"%d." % turn)
        end()
    send(second, b"2.")
    kafka.stop()
    with Kafka(listen=kafka.address):
        assert_eq(made, read("out/0"))
        second.commit_transaction(60)
    assert_eq(made + b"0.\n1.\n2.\n", read("out/0"))
