#!/usr/bin/env python3
# A committed transaction has every batch that its producer sent. Sequences start at 0 and continue
# across commits and aborts. A producer whose sequences were lost has to get a new, unique id.
import os
import signal

from clients import LOST, TO_ABORT, Kafka
from kafka_wire import OUT_OF_ORDER, Connection, Transactional
from t import MNT, Broker, allow_log, assert_eq, is_mounted, make_topic, read, topic, wait_until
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


def restart_forces_new_id(broker: Broker, via: Connection) -> None:
    used, fresh = Transactional(via, b"used"), Transactional(via, b"fresh")
    assert_eq([0, 0, 0], [used.begin(), used.produce(0, b"6"), used.commit()])
    assert_eq([0, 0], [fresh.begin(), fresh.commit()])
    pid = broker.pid
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (pid, broker.process.pid) and is_mounted())
    assert_eq([LOST, TO_ABORT], [used.begin(), used.produce(7, b"gap")])
    assert_eq([0, TO_ABORT, LOST], [fresh.begin(), fresh.produce(7, b"gap"), fresh.commit()])
    assert_eq(b"4\n5\n6\n", read("t/0"))


def ids_are_unique(broker: Broker) -> None:
    ids = []
    for _ in range(2):
        with Kafka() as gateway:
            via = Connection(gateway.port)
            ids += [via.new_producer_id(name) for name in (b"x", b"y", b"x", b"", b"")]
        broker.restart()
        os.rmdir(MNT + "/transactions/x")
    assert_eq(len(ids), len({i % (1 << 47) for i in ids}), str(ids))
    assert_eq([False, False, False, True, True] * 2, [i >= 1 << 62 for i in ids])


def failover_forces_new_id(cluster: Cluster) -> None:
    os.mkdir(cluster[1].path("topics/t"))
    os.mkdir(cluster[1].path("transactions/a"))
    cluster.wait_in_sync("__consumer_offsets")
    owner = int(cluster[1].status("__consumer_offsets")[0]["leader"])
    node = cluster[next(n for n in NODES if n != owner)]
    with Kafka(mount=node.mnt) as gateway:
        p = Transactional(Connection(gateway.port), b"a")
        assert_eq([0, 0, 0], [p.begin(), p.produce(0, b"0"), p.commit()])
        cluster[owner].stop()
        assert_eq([LOST, TO_ABORT], [p.begin(), p.produce(5, b"gap")])
        p = Transactional(p.via, b"a")
        assert_eq(
            [0, OUT_OF_ORDER, 0, 0],
            [p.begin(), p.produce(1, b"gap"), p.produce(0, b"1"), p.commit()],
        )
    assert_eq(b"0\n1\n", node.read("topics/t/0"))


allow_log("process .* was killed by signal 9")
with Broker() as single:
    make_topic("t", 2)
    with Kafka() as kafka:
        sequences_continue(Connection(kafka.port))
        restart_forces_new_id(single, Connection(kafka.port))
    ids_are_unique(single)
with Cluster() as three:
    failover_forces_new_id(three)
