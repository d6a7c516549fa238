#!/usr/bin/env python3
# Consumers at the end of a log get the producer's batch from memory. They must see exactly what a
# consumer of the log sees.
import os
import re
import shutil

from clients import Kafka, short
from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka_wire import Connection, Fetcher, array, batch, fetch_body, fetched, pack
from t import DATA, MNT, Broker, append, assert_eq, make_topic

GZIP = 1
VALUES = [os.urandom(500).hex().encode() for _ in range(10)]


def cached_bytes() -> int:
    with open(MNT + "/metrics", encoding="ascii") as f:
        return int(re.findall(r"\ntopicfs_kafka_cached_bytes_total (\d+)", f.read())[0])


def produce(name: bytes, data: bytes, *settings: str) -> None:
    """Creates the topic, and appends the batch while a fetch session watches it."""
    make_topic(name.decode(), 1, *settings)
    watchers.append(Fetcher(Connection(kafka.port)))
    watchers[-1].fetch({(name, 0): 0})
    assert_eq(0, via.produce(name, data))


def fetch(name: bytes, offset: int = 0) -> tuple[list[tuple], bool]:
    """Returns the records, and whether they came from the cache."""
    before = cached_bytes()
    batches = fetched(via.ask(1, 4, fetch_body(name, offset)))
    assert all(b.validate_crc() for b in batches)
    assert_eq({-1}, {b.producer_id for b in batches})
    records = [(r.offset, r.timestamp, r.key, r.value, r.headers) for b in batches for r in b]
    return records, cached_bytes() > before


def odd_batch(step: int, timestamp: int) -> bytes:
    builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
    for i, value in enumerate(VALUES):
        builder.append(i * step, timestamp, b"key", value, [("name", b"header")])
    return bytes(builder.build())


def check_same_as_the_log() -> None:
    numbered = batch(VALUES, producer=7, sequence=0)
    for name, data in ((b"plain", odd_batch(1, 1000)), (b"numbered", numbered),
                       (b"packed", batch(VALUES, codec=GZIP))):
        produce(name, data)
        cached, is_cached = fetch(name)
        assert_eq(storage == "lines" or name == b"packed", is_cached, name.decode())
        stored, is_cached = fetch(name, 1)
        assert not is_cached, name
        assert_eq(stored[-9:], cached[1:])
        assert_eq(list(enumerate(VALUES)), [(r[0], r[3]) for r in cached])
    assert_eq(0, via.produce(b"numbered", numbered))
    append("numbered/0", b"next\n")
    assert_eq([*VALUES, b"next"], [r[3] for r in fetch(b"numbered")[0]], "a retry adds nothing")


def check_batches_that_the_broker_changes() -> None:
    for name, data, *settings in (
            (b"gaps", odd_batch(2, 1000)), (b"untimed", odd_batch(1, -1)),
            (b"stamped", odd_batch(1, 1000), "message.timestamp.type=LogAppendTime")):
        produce(name, data, *settings)
        records, is_cached = fetch(name)
        assert not is_cached, name
        assert_eq(list(range(10)), [r[0] for r in records])
        assert name == b"gaps" or all(r[1] > 1000 for r in records), name


def check_limits() -> None:
    small = pack("iiiib", -1, 0, 1, 3000, 0) + array(
        short(b"plain") + array(pack("iqi", 0, 0, 3000)))
    assert_eq(VALUES[:2], [r.value for b in fetched(via.ask(1, 4, small)) for r in b])
    make_topic("unwatched")
    assert_eq(0, via.produce(b"unwatched", batch(VALUES)))
    assert not fetch(b"unwatched")[1]


watchers: list[Fetcher] = []
for storage in "lines", "batches":
    with Broker("--set", "log.storage.format=" + storage), Kafka() as kafka:
        via = Connection(kafka.port)
        check_same_as_the_log()
        check_batches_that_the_broker_changes()
        check_limits()
    shutil.rmtree(DATA)
