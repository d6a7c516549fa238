#!/usr/bin/env python3
# A gateway of release 29e0ce5 kept a transactional producer as a session in transactions/ID. If the
# producer reaches a current gateway between two transactions, it can abort and initialize again.
import os

from clients import UNKNOWN_PRODUCER, Kafka
from kafka_wire import Connection, Transactional, error_at, settled
from t import MNT, Broker, append, assert_eq, make_topic, opened, read


def old_producer(via: Connection, name: str, last: bytes) -> Transactional:
    p = Transactional(via, b"unused")
    os.mkdir(f"{MNT}/transactions/{name}")
    with opened(f"{MNT}/transactions/{name}/control", os.O_RDWR) as control:
        p.name, p.id, p.epoch = name.encode(), int(os.read(control, 100)), 0
        os.write(control, b"begin\n")
        append(f"../transactions/{name}/topics/t/0", last + b"\n")
        os.write(control, last + b"\n")
    return p


with Broker(), Kafka() as kafka:
    make_topic("t")
    for outcome in (b"commit", b"abort"):
        p = old_producer(Connection(kafka.port), outcome.decode(), outcome)
        assert_eq(0 if outcome == b"commit" else UNKNOWN_PRODUCER, settled(p.commit))
        assert_eq([UNKNOWN_PRODUCER] * 2, [settled(p.begin), settled(p.abort)])
        # The Java client sends version 2 or later.
        assert_eq(0, error_at(p.via.ask(26, 2, p.who() + b"\0"), 4))
        assert_eq([0, 0, 0, 0], [p.init(), p.begin(), p.produce(0, b"next"), p.commit()])
    assert_eq(b"commit\nnext\nnext\n", read("t/0"))
