#!/usr/bin/env python3
"""With default settings and a stopped disk, a plain write() and acks=1 return. close(), acks=all,
HTTP and a conditional write wait, and so does a read that would miss an acknowledged write."""
import os
import pathlib
import select
import signal
from collections.abc import Callable

from clients import Kafka
from gated import GatedBroker, stopped_disk
from kafka_wire import Connection, batch, error_at, produce_body
from t import DATA, Child, append, assert_eq, make_topic, opened, read, topic, wait_until
from web import Web

DIRECTORY = DATA + "/t-0"
APPEND = os.O_WRONLY | os.O_APPEND


def is_stored(value: bytes) -> bool:
    return value in pathlib.Path(DIRECTORY, "00000000000000000000.data").read_bytes()


def is_pending(child: Child) -> bool:
    return not select.select([child.pipe], [], [], 0.05)[0]


def must_wait(write: Callable[[bytes], None], value: bytes) -> None:
    before = read("t/0")
    with stopped_disk(DIRECTORY):
        writer = Child(write, value)
        wait_until(lambda: is_stored(value), what=f"{value!r} is appended")
        assert is_pending(writer), f"{value!r} is acknowledged"
    with writer:
        writer.result()
    assert_eq(before + value + b"\n", read("t/0"))


def write_to(name: str) -> Callable[[bytes], None]:
    return lambda value: append(name, value + b"\n")


def write_at_end(value: bytes) -> None:
    fd = os.open(topic("t/0@%d" % read("t/0").count(b"\n")), APPEND)
    os.write(fd, value + b"\n")


def write_for_offset(value: bytes) -> None:
    os.write(os.open(topic("t/0"), os.O_RDWR), value + b"\n")


def produce(value: bytes, acks: int = -1) -> None:
    body = produce_body(b"t", batch([value]), acks=acks)
    assert_eq(0, error_at(Connection(kafka.port).ask(0, 3, body), -22))


def publish(value: bytes) -> None:
    assert_eq(201, web.another().post("topics/t/messages", {"value": value.decode()}).status)


def resume(value: bytes) -> None:
    response = web.another().ask("PATCH", "topics/t/producers/web", value + b"\n",
                                 {"Upload-Offset": "0"})
    assert_eq(200, response.status)


def write_and_die() -> None:
    os.write(os.open(topic("t/0"), APPEND), b"killed\n")
    os.kill(os.getpid(), signal.SIGKILL)


def returns_early() -> None:
    before = read("t/0")
    with opened(topic("t/0"), APPEND) as fd, stopped_disk(DIRECTORY):
        os.write(fd, b"plain\n")
        with Child(os.close, fd) as heir:
            heir.result()
        with Child(write_and_die) as killed:
            assert_eq(signal.SIGKILL, killed.wait())
        produce(b"one", acks=1)
        reader = Child(read, "t/0")
        assert is_pending(reader), "the read has not waited for the sync"
    with reader:
        assert_eq(before + b"plain\nkilled\none\n", reader.result())


# Without a journal, a sync waits at the gate of the partition's directory.
with GatedBroker("--set", "journal.bytes=0"), Kafka() as kafka, Web() as web:
    make_topic("t")
    append("t/0", b"first\n")
    for number, way in enumerate((
            write_to("t/0"), write_to("t/all"), write_to("t/by-key/k"), write_to("t/producers/p"),
            write_at_end, write_for_offset, produce, publish, resume)):
        must_wait(way, b"way-%d" % number)
    returns_early()
