#!/usr/bin/env python3
# flags: timeout=180
# With transaction.version 2, each transaction has its own epoch. Delayed requests do not affect the
# next transaction (KAFKA-17754), and a repeated EndTxn gets its outcome, also after a crash, the
# spread of the coordinators and a failover.
import copy
import os

from clients import Kafka
from kafka_wire import INVALID_STATE, OUT_OF_ORDER, Connection, TransactionalV2, settled
from t import Broker, assert_eq, make_topic, read, topic, wait_until
from three import Cluster

from confluent_kafka import KafkaException, Producer  # isort: skip

OLD_EPOCH, UNKNOWN_ID, FENCED, ABORTABLE = 47, 49, 90, 120


def delayed(p: TransactionalV2, age: int = 1) -> TransactionalV2:
    """The producer in an earlier epoch, on a connection that the broker knows nothing about."""
    late = copy.copy(p)
    late.via, late.epoch = Connection(kafka.port), p.epoch - age
    return late


def check_delayed_requests(name: bytes, fault, contents) -> None:
    before, p = contents(), TransactionalV2(Connection(kafka.port), name)
    assert_eq((0, 0, 1), (settled(lambda: p.produce(0, b"a")), settled(p.commit), p.epoch))
    assert_eq(0, settled(lambda: p.produce(0, b"b")))
    fault()
    p.via, late = Connection(kafka.port), delayed(p)
    assert_eq((0, 1), (settled(late.commit), late.epoch))
    assert_eq(0, settled(delayed(p).commit_v4))
    assert_eq(INVALID_STATE, settled(delayed(p).abort))
    assert_eq(OLD_EPOCH, settled(lambda: delayed(p).produce(1, b"late")))
    assert_eq(OLD_EPOCH, settled(lambda: delayed(p).offsets(1)))
    assert_eq(before + b"a\n", contents())
    assert_eq((0, 0, 2), (settled(lambda: p.produce(1, b"c")), settled(p.commit), p.epoch))
    assert_eq(before + b"a\nb\nc\n", contents())
    assert_eq(FENCED, settled(delayed(p, 2).commit))


def check_aborts() -> None:
    before, p = read("t/0"), TransactionalV2(Connection(kafka.port), b"aborts")
    assert_eq(INVALID_STATE, p.commit())
    # The abort overtakes the first batch.
    assert_eq((0, OLD_EPOCH), (p.abort(), delayed(p).produce(0, b"late")))
    assert_eq((0, 0, 2), (p.produce(0, b"aborted"), p.abort(), p.epoch))
    assert_eq(OUT_OF_ORDER, p.produce(1, b"gap"))
    assert_eq(0, p.offsets(2))
    assert_eq((0, ABORTABLE), (delayed(p).abort(), delayed(p).commit()))
    assert_eq(0, p.commit())
    assert_eq((before, b"2"), (read("t/0"), read("../groups/g/offsets/t/0").split()[0]))
    TransactionalV2(p.via, p.name)
    assert_eq((FENCED, FENCED), (p.abort(), delayed(p).commit()))


def check_timeout() -> None:
    p = TransactionalV2(Connection(kafka.port), b"slow", timeout_ms=50)
    assert_eq(0, p.produce(0, b"lost"))
    wait_until(lambda: b'"none"' in read("../transactions/slow/state"))
    for fault in (lambda: None, crash):
        fault()
        assert_eq([OLD_EPOCH, OLD_EPOCH, FENCED],
                  [p.produce(1, b"rest"), p.offsets(3), settled(p.commit)])
    assert_eq((0, 1), (p.abort(), p.epoch))


def check_librdkafka_continues() -> None:
    p = Producer({"bootstrap.servers": kafka.address, "transactional.id": "rd", "log_level": 0,
                  "transaction.timeout.ms": 1500})

    def commits(value: bytes, fault=lambda: None) -> bool:
        p.begin_transaction()
        try:
            p.produce("t", value, on_delivery=lambda error, _: errors.append(error))
            fault()
            p.commit_transaction(30)
        except KafkaException as e:
            assert e.args[0].txn_requires_abort(), e
            p.abort_transaction(30)
            return False
        return True

    def time_out() -> None:
        p.flush()
        if not errors[-1]:
            wait_until(lambda: b'"none"' in read("../transactions/rd/state"))
            p.produce("t", b"late")

    def expires_after_delivery() -> bool:
        """The timeout also limits the first delivery, which can fail on a slow machine."""
        assert not commits(b"lost", time_out)
        return not errors[-1]

    errors: list = []
    before = read("t/0")
    p.list_topics("t")
    p.init_transactions(30)
    wait_until(expires_after_delivery, 30)
    wait_until(lambda: commits(b"kept"), 30)
    assert_eq(before + b"kept\n", read("t/0"))


def check_removed_id() -> None:
    before, p = read("t/0"), TransactionalV2(Connection(kafka.port), b"removed")
    os.rmdir(topic("../transactions/removed"))
    # A Flink job that has moved from Kafka commits its last transaction again.
    foreign = copy.copy(p)
    foreign.id = 1001
    assert_eq(INVALID_STATE, foreign.commit())
    retry = copy.copy(p)
    assert_eq((OLD_EPOCH, UNKNOWN_ID), (p.offsets(3), p.commit()))
    assert_eq((UNKNOWN_ID, 0, 0), (p.produce(0, b"lost"), p.abort(), retry.abort()))
    assert_eq((p.id, p.epoch), (retry.id, retry.epoch))
    assert_eq((0, 0), (p.produce(0, b"again"), p.commit()))
    assert_eq(before + b"again\n", read("t/0"))


def check_older_protocol() -> None:
    """A client may combine Produce 12 with an EndTxn that keeps the epoch."""
    before, p = read("t/0"), TransactionalV2(Connection(kafka.port), b"older")
    for i in range(2):
        assert_eq((0, 0, 0), (p.begin(), p.produce(i, b"x"), p.commit_v4()))
    assert_eq(OUT_OF_ORDER, p.produce(1, b"x"))
    assert b'"none"' in read("../transactions/older/state")
    assert_eq((0, 0, 1), (p.produce(2, b"y"), settled(p.commit), p.epoch))
    assert_eq(before + b"x\nx\ny\n", read("t/0"))


def crash() -> None:
    broker.kill()
    broker.start()


def spread() -> None:
    one.append("cluster/control", b"spread\n")
    wait_until(lambda: len({p["leader"] for p in one.status("__consumer_offsets")}) == 3, 60)


def fail_over() -> None:
    cluster[int(one.status("__consumer_offsets")[0]["leader"])].restart(kills=True)


with Broker() as broker:
    make_topic("t")
    with Kafka() as kafka:
        check_delayed_requests(b"plain", lambda: None, lambda: read("t/0"))
        check_delayed_requests(b"crash", crash, lambda: read("t/0"))
        check_aborts()
        check_timeout()
        check_librdkafka_continues()
        check_removed_id()
        check_older_protocol()
with Cluster() as cluster, Kafka(mount=cluster[1].mnt) as kafka:
    one = cluster[1]
    os.mkdir(one.path("topics/t"))
    check_delayed_requests(b"failover", fail_over, lambda: one.read("topics/t/0"))
    check_delayed_requests(b"spread", spread, lambda: one.read("topics/t/0"))
