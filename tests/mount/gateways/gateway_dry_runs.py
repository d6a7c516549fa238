#!/usr/bin/env python3
# A validate-only or read-only request changes nothing.
import os

from clients import Kafka, short
from kafka_wire import Connection, array, error_at, pack
from t import MNT, Broker, append, assert_eq, make_topic, read
from web import Web

T, VALIDATE_ONLY = short(b"t"), b"\1"


def snapshot() -> list[object]:
    return [
        read("t/config"),
        [
            sorted(os.listdir(f"{MNT}/{name}"))
            for name in ("topics", "groups", "schemas", "schemas/s")
        ],
    ]


def create_partitions(via: Connection, name: bytes, count: int) -> int:
    body = array(short(name) + pack("ii", count, -1)) + pack("i", 1000) + VALIDATE_ONLY
    return error_at(via.ask(37, 0, body), 10 + len(name))


with Broker(), Kafka() as kafka, Web() as web:
    make_topic("t", 2)
    append("t/0", b"one\n")
    assert_eq(200, web.post("/subjects/s/versions", {"schema": '"string"'}).status)
    before = snapshot()
    client = Connection(kafka.port)
    assert_eq(
        [0, 37, 37, 3],
        [
            create_partitions(client, name, count)
            for name, count in ((b"t", 8), (b"t", 2), (b"t", 1 << 20), (b"missing", 8))
        ],
    )
    client.ask(
        19, 2, array(short(b"new") + pack("ihii", 1, 1, 0, 0)) + pack("i", 1000) + VALIDATE_ONLY
    )
    client.ask(
        44,
        0,
        array(b"\2" + T + array(short(b"retention.ms") + b"\0" + short(b"1"))) + VALIDATE_ONLY,
    )
    client.ask(3, 4, array(short(b"new")) + b"\0")  # Metadata without allow_auto_topic_creation
    # A request that ends before its flag is not carried out either.
    assert_eq(None, kafka.ask(37, 0, array(T + pack("ii", 8, -1))))
    for subject in ("s/versions", "s/versions/1", "new/versions"):
        web.post("/compatibility/subjects/" + subject, {"schema": '["string","null"]'})
    assert_eq(400, web.ask("HEAD", "topics/t/messages?group_id=g", check=False).status)
    assert_eq(before, snapshot())
