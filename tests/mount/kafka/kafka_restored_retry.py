#!/usr/bin/env python3
# flags: timeout=120
# A restored topic recognizes the retry of a producer's first batch. It still stores the new records
# of a producer that starts again at sequence number 0.
import os
import pathlib
import time

from clients import Kafka, batch_of
from kafka_wire import Connection
from t import MNT, Broker, assert_eq, wait_until
from three import Cluster

NOW_MS = int(time.time() * 1000)
A, B = b"a" * 200, b"b" * 200


def check(mount: str, name: str, codec: int) -> None:
    def send(producer: int, sequence: int, value: bytes, at_ms: int = NOW_MS) -> None:
        records = batch_of([value], producer, 0, sequence, compression=codec, at_ms=at_ms)
        wait_until(lambda: not via.produce(name.encode(), records, 7), 60)

    via, topic = Connection(kafka.port), pathlib.Path(mount, "topics", name)
    topic.mkdir()
    for producer in range(4):
        send(producer, 0, A)
        send(producer, 1, A)
    topic.rmdir()
    (entry,) = pathlib.Path(mount, "trash/topics").iterdir()
    os.rename(entry, topic)
    for sequence, value in enumerate((A, A, b"next")):
        send(0, sequence, value)
    send(1, 0, B)
    send(2, 0, A, NOW_MS + 1)
    send(3, 0, A)
    send(3, 1, b"other")
    assert_eq([A] * 8 + [b"next", B, A, b"other"], (topic / "0").read_bytes().split())


with Broker(), Kafka() as kafka:
    check(MNT, "plain", 0)
    check(MNT, "gzip", 1)
with Cluster() as cluster, Kafka(mount=cluster[1].mnt) as kafka:
    check(cluster[1].mnt, "plain", 0)
    check(cluster[1].mnt, "gzip", 1)
