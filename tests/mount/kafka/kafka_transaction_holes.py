#!/usr/bin/env python3
# flags: slow timeout=120
# A committed transaction has every batch that its producer sent. Sequences start at 0 and continue
# across commits, aborts, restarts and failovers. Producer IDs are unique.
import os

from clients import Kafka
from kafka_wire import OUT_OF_ORDER, Connection, Transactional, settled
from t import MNT, Broker, assert_eq, make_topic, read, topic
from three import NODES, Cluster


def sequences_continue(via: Connection) -> None:
    p = Transactional(via, b"a")
    assert_eq([0, OUT_OF_ORDER], [p.begin(), p.produce(1, b"gap")])
    assert_eq([0, 0, 0], [p.produce(0, b"0", b"1"), p.produce(0, b"0", b"1"), p.commit()])
    assert_eq(
        [0, OUT_OF_ORDER, OUT_OF_ORDER], [p.begin(), p.produce(3, b"gap"), p.produce(0, b"old")]
    )
    assert_eq(OUT_OF_ORDER, p.produce(2, b"gap", partition=1))
    assert_eq([0, 0], [p.produce(2, b"aborted"), p.abort()])
    assert_eq(
        [0, OUT_OF_ORDER, OUT_OF_ORDER], [p.begin(), p.produce(2, b"old"), p.produce(4, b"gap")]
    )
    assert_eq([0, 0], [p.produce(3, b"3"), p.commit()])
    assert_eq([b"0\n1\n3\n", b""], [read("t/0"), read("t/1")])
    # A client keeps counting when the topic is recreated.
    os.rmdir(topic("t"))
    make_topic("t", 2)
    assert_eq(
        [0, OUT_OF_ORDER, 0, 0], [p.begin(), p.produce(5, b"gap"), p.produce(4, b"4"), p.commit()]
    )
    p = Transactional(via, b"a")
    assert_eq(
        [0, OUT_OF_ORDER, 0, 0], [p.begin(), p.produce(5, b"gap"), p.produce(0, b"5"), p.commit()]
    )
    assert_eq(b"4\n5\n", read("t/0"))


def sequences_survive_restarts(broker: Broker, gateway: Kafka) -> None:
    p = Transactional(Connection(gateway.port), b"used")
    assert_eq([0, 0, 0], [p.begin(), p.produce(0, b"6"), p.commit()])
    assert_eq([0, 0], [p.begin(), p.produce(1, b"7", b"8")])
    broker.restart()
    p.via = Connection(gateway.port)
    assert_eq([OUT_OF_ORDER] * 2, [p.produce(0, b"old"), p.produce(4, b"gap")])
    assert_eq([0, 3], [p.produce(1, b"7", b"8"), p.offset])
    assert_eq([0, 5, 0], [p.produce(3, b"9"), p.offset, settled(p.commit)])
    assert_eq(b"4\n5\n6\n7\n8\n9\n", read("t/0"))


def ids_are_unique(broker: Broker) -> None:
    ids = []
    for _ in range(2):
        with Kafka() as gateway:
            via = Connection(gateway.port)
            ids += [via.new_producer_id(name) for name in (b"x", b"y", b"", b"")]
        os.rmdir(MNT + "/transactions/y")
        broker.restart()
        os.rmdir(MNT + "/transactions/x")
    assert_eq(len(ids), len({i % (1 << 47) for i in ids}), str(ids))
    assert_eq([False, False, True, True] * 2, [i >= 1 << 62 for i in ids])


def sequences_survive_failover(cluster: Cluster) -> None:
    os.mkdir(cluster[1].path("topics/t"))
    os.mkdir(cluster[1].path("transactions/a"))
    cluster.wait_in_sync("t")
    cluster.wait_in_sync("__consumer_offsets")
    owner = int(cluster[1].status("__consumer_offsets")[0]["leader"])
    node = cluster[next(n for n in NODES if n != owner)]
    with Kafka(mount=node.mnt) as gateway:
        p = Transactional(Connection(gateway.port), b"a")
        assert_eq([0, 0, 0], [p.begin(), p.produce(0, b"0"), p.commit()])
        cluster[owner].stop()
        assert_eq([0, OUT_OF_ORDER], [settled(p.begin), settled(lambda: p.produce(5, b"gap"))])
        assert_eq([0, 1, 0], [p.produce(1, b"1"), p.offset, p.commit()])
    assert_eq(b"0\n1\n", node.read("topics/t/0"))


with Broker() as single:
    make_topic("t", 2)
    with Kafka() as kafka:
        sequences_continue(Connection(kafka.port))
        sequences_survive_restarts(single, kafka)
    ids_are_unique(single)
with Cluster() as three:
    sequences_survive_failover(three)
