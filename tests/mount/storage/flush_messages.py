#!/usr/bin/env python3
"""While a partition's disk is stopped, a record with flush.messages=1 is neither acknowledged nor
visible through any interface. The same holds for the response to HTTP's sync=true."""
import os
import select

from clients import Kafka
from gated import GatedBroker, stopped_disk
from kafka_administration import BROKER, DELETE, SET, Administrator
from kafka_wire import Connection, Transactional, batch, error_at, fetch_body, fetched, produce_body
from t import (DATA, MNT, Child, append, assert_eq, configure, make_topic, opened, read, topic,
               wait_until)
from web import Web, refused

DIRECTORY = DATA + "/t-0"


def stored():
    with open(DIRECTORY + "/00000000000000000000.data", "rb") as file:
        return file.read()


def fetch(offset):
    client = Connection(kafka.port)
    return [r.value for b in fetched(client.ask(1, 4, fetch_body(b"t", offset))) for r in b]


def check(write, value, is_hidden=True):
    before = read("t/0")
    with stopped_disk(DIRECTORY):
        writer = Child(write, value)
        wait_until(lambda: value in stored(), what=f"{value} is appended")
        assert_eq(before if is_hidden else before + value + b"\n", read("t/0"))
        assert_eq([] if is_hidden else [value], fetch(before.count(b"\n")))
        assert not select.select([writer.pipe], [], [], 0.05)[0], f"{value} is acknowledged"
    with writer:
        writer.result()
    assert_eq(before + value + b"\n", read("t/0"))


def write_to(name):
    return lambda value: append(name, value + b"\n")


def write_json(value):
    append("t/producers/p.json", b'{"value":"%s"}\n' % value)


def write_at_end(value):
    append("t/0@%d" % read("t/0").count(b"\n"), value + b"\n")


def commit(value):
    os.mkdir(f"{MNT}/transactions/x")
    with opened(f"{MNT}/transactions/x/control", os.O_RDWR) as control:
        os.write(control, b"begin\n")
        with opened(f"{MNT}/transactions/x/topics/t/0", os.O_WRONLY) as fd:
            os.write(fd, value + b"\n")
        os.write(control, b"commit\n")


def produce(value):
    body = produce_body(b"t", batch([value]), acks=1)
    assert_eq(0, error_at(Connection(kafka.port).ask(0, 3, body), -22))


def kafka_commit(value):
    producer = Transactional(Connection(kafka.port), b"y")
    assert_eq((0, 0, 0), (producer.begin(), producer.produce(0, value), producer.commit()))


def publish(query):
    def post(value):
        answer = web.another().post("topics/t/messages" + query, {"value": value.decode()})
        assert_eq(201, answer.status)
    return post


def resume(value):
    answer = web.another().ask("PATCH", "topics/t/producers/web?sync=true", value + b"\n",
                               {"Upload-Offset": "0"})
    assert_eq(200, answer.status)


# Without a journal, a sync waits at the gate of the partition's directory.
with GatedBroker("--set", "journal.bytes=0"), Kafka() as kafka, Web() as web:
    make_topic("t", 1, "flush.messages=1", "sync=false")
    append("t/0", b"first\n")
    for number, way in enumerate((
            write_to("t/0"), write_to("t/all"), write_to("t/by-key/k"), write_to("t/producers/p"),
            write_json, write_at_end, commit, produce, kafka_commit, publish(""))):
        check(way, b"way-%d" % number)

    configure("t", "flush.messages=")
    check(publish("?sync=true"), b"requested", is_hidden=False)
    check(publish("?sync=true&partition=0&expected_offset=12"), b"expected", is_hidden=False)
    check(resume, b"resumed", is_hidden=False)
    refused(400, web.post("topics/t/messages?sync=maybe", {"value": "x"}), "sync")
    with stopped_disk(DIRECTORY):
        publish("?sync=false")(b"unsynced")

    admin = Administrator(kafka.port)
    assert_eq(0, admin.alter("", ("log.flush.interval.messages", SET, "1"), kind=BROKER))
    assert b"\nflush.messages=1\n" in read("t/config")
    check(produce, b"inherited")

    # A waiting reader gets the hidden record when the setting ends.
    with stopped_disk(DIRECTORY), opened(topic("t/0@latest"), os.O_RDONLY) as stream:
        with Child(os.read, stream, 100) as reader:
            append("t/0", b"tail")
            wait_until(lambda: b"tail" in stored() and reader.is_waiting())
            assert_eq(0, admin.alter("", ("log.flush.interval.messages", DELETE, None),
                                     kind=BROKER))
            assert_eq(b"tail\n", reader.result())
