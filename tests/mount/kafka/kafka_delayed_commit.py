#!/usr/bin/env python3
# An EndTxn from a connection that the producer has abandoned does not end its next transaction,
# even if the broker has restarted or the coordinator has moved since that connection's last
# response. The producer's requests have old versions, which do not identify the transaction.
import copy
import os
import signal

from clients import Kafka
from kafka_wire import CONCURRENT, NOT_AVAILABLE, Connection, Transactional, settled
from t import MNT, TOPICFS, Broker, allow_log, assert_eq, make_topic, run, wait_until
from three import Cluster


def check(mount: str, name: bytes, before_begin=lambda: None, after_begin=lambda: None) -> None:
    def contents() -> bytes:
        with open(f"{mount}/topics/t/0", "rb") as partition:
            return partition.read()

    def coordinators_answer(request) -> int:
        return wait_until(lambda: [e for e in [request()] if e != NOT_AVAILABLE], 60)[0]

    before, p = contents(), Transactional(Connection(kafka.port), name)
    commits, aborts = copy.copy(p), copy.copy(p)
    commits.via, aborts.via = Connection(kafka.port), Connection(kafka.port)
    assert_eq((0, 0), (settled(commits.begin), settled(aborts.begin)))
    assert_eq((0, 0), (settled(lambda: p.produce(0, b"a")), settled(p.commit)))
    before_begin()
    assert_eq((0, 0), (settled(p.begin), settled(lambda: p.produce(1, b"b"))))
    after_begin()
    assert_eq(0, settled(lambda: p.produce(2, b"c")))
    assert_eq(CONCURRENT, coordinators_answer(commits.commit), "a delayed commit")
    assert_eq(CONCURRENT, coordinators_answer(aborts.abort), "a delayed abort")
    assert_eq(0, settled(lambda: p.produce(3, b"d")))
    assert_eq(before + b"a\n", contents())
    # A producer that still uses the connection repeats its request.
    assert_eq(0, settled(commits.commit))
    wait_until(lambda: contents() == before + b"a\nb\nc\nd\n")


def reload() -> None:
    run(TOPICFS, "reload", MNT)


def crash() -> None:
    pid = broker.pid
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (pid, broker.process.pid))


def coordinator() -> int:
    return int(node.status("__consumer_offsets")[0]["leader"])


def fail_over() -> None:
    """The gateway's broker keeps running."""
    assert coordinator() != node.number
    cluster[coordinator()].restart(kills=True)


def spread() -> None:
    node.append("cluster/control", b"spread\n")
    wait_until(lambda: len({p["leader"] for p in node.status("__consumer_offsets")}) == 3, 60)


allow_log("signal 9|SIGKILL|[Kk]illed")
with Broker() as broker, Kafka(direct=False) as kafka:
    make_topic("t")
    check(MNT, b"after-reload", before_begin=reload)
    check(MNT, b"during-reload", after_begin=reload)
    check(MNT, b"during-crash", after_begin=crash)
with Cluster() as cluster:
    node = cluster[1]
    os.mkdir(node.path("topics/t"))
    with Kafka(mount=node.mnt) as kafka:
        check(node.mnt, b"plain")
    node = cluster[coordinator() % 3 + 1]
    with Kafka(mount=node.mnt) as kafka:
        check(node.mnt, b"failover", after_begin=fail_over)
        check(node.mnt, b"spread", before_begin=spread)
