#!/usr/bin/env python3
# flags: timeout=180
# An EndTxn from a connection that the producer has abandoned does not end its next transaction,
# even if the broker has restarted or the coordinator has moved since that connection's last
# response, or if it had none. The producer's requests have old versions, which do not identify the
# transaction. Before version 2, the broker accepts an EndTxn whose age it cannot know, because
# KafkaJS never repeats one.
import copy
import os
import signal

from clients import Kafka
from kafka_wire import CONCURRENT, NOT_AVAILABLE, Connection, Transactional, settled
from t import (
    MNT,
    TOPICFS,
    Broker,
    allow_log,
    assert_eq,
    make_topic,
    read,
    run,
    wait_until,
)
from three import Cluster, reserved_address

# isort: split
import confluent_kafka
from kafka import KafkaProducer


def check(mount: str, name: bytes, before_begin=lambda: None, after_begin=lambda: None,
          version: int = 2) -> None:
    def contents() -> bytes:
        with open(f"{mount}/topics/t/0", "rb") as partition:
            return partition.read()

    def coordinators_answer(request) -> int:
        return wait_until(lambda: [e for e in [request()] if e != NOT_AVAILABLE], 60)[0]

    before, p = contents(), Transactional(Connection(kafka.port), name)
    p.end_version = version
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
    for end in Transactional.commit, Transactional.abort:
        aborts.via, aborts.end_version = Connection(kafka.port), 2
        assert_eq(CONCURRENT, coordinators_answer(lambda end=end: end(aborts)), "a new connection")
    assert_eq(0, settled(lambda: p.produce(3, b"d")))
    assert_eq(before + b"a\n", contents())
    # A producer that still uses the connection repeats its request.
    assert_eq(0, settled(commits.commit))
    wait_until(lambda: contents() == before + b"a\nb\nc\nd\n")


def check_without_retries(mount: str, name: bytes, fault) -> None:
    """Sends each EndTxn once, as KafkaJS does. It may use an idle connection or a new one."""
    p, idle = Transactional(Connection(kafka.port), name), Connection(kafka.port)
    home = p.via
    for i, via in enumerate((home, idle, idle, Connection(kafka.port))):
        p.via = home
        assert_eq((0, 0), (settled(p.begin), settled(lambda i=i: p.produce(2 * i, name))))
        if not i:
            fault()
        assert_eq(0, settled(lambda i=i: p.produce(2 * i + 1, name)))
        p.via = via
        assert_eq(0, p.commit(), f"transaction {i}")
    wait_until(lambda: run("cat", mount + "/topics/t/0", cwd="/").count(name) == 8)


def check_coordinators() -> None:
    """One connection serves the producers of two coordinators."""
    def transact(p: Transactional, sequence: int) -> None:
        assert_eq((0, 0), (settled(p.begin), settled(lambda: p.produce(sequence, b"x"))))

    # These names have different shards.
    p, other = (Transactional(Connection(kafka.port), name) for name in (b"a", b"b"))
    delayed = copy.copy(p)
    delayed.via, delayed.end_version = other.via, 2
    transact(delayed, 0)
    transact(other, 0)
    assert_eq(0, settled(p.commit))
    transact(p, 1)
    assert_eq(CONCURRENT, delayed.abort())
    assert_eq(0, settled(p.commit))


def check_clients() -> None:
    """Each EndTxn is the first request on the connection to a new gateway."""
    address = reserved_address()
    gateway = Kafka(listen=address)
    rd = confluent_kafka.Producer({"bootstrap.servers": address, "transactional.id": "rd"})
    py = KafkaProducer(bootstrap_servers=address, transactional_id="py")
    for p, send in (rd, rd.produce), (py, py.send):
        p.init_transactions()
        for value in b"first", b"aborted", b"last":
            p.begin_transaction()
            send("clients", value)
            p.flush()
            if value != b"first":
                gateway.kill()
                gateway = Kafka(listen=address)
            (p.abort_transaction if value == b"aborted" else p.commit_transaction)()
    py.close()
    gateway.stop()
    wait_until(lambda: read("clients/0") == b"first\nlast\n" * 2)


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
    check(MNT, b"oldest-version", version=0)
    check_without_retries(MNT, b"kafkajs-reload", reload)
    make_topic("clients")
    check_clients()
with Cluster() as cluster:
    node = cluster[1]
    os.mkdir(node.path("topics/t"))
    with Kafka(mount=node.mnt) as kafka:
        check(node.mnt, b"plain")
    node = cluster[coordinator() % 3 + 1]
    with Kafka(mount=node.mnt) as kafka:
        check(node.mnt, b"failover", after_begin=fail_over, version=0)
        check_without_retries(node.mnt, b"kafkajs-reload", cluster[coordinator()].reload)
        check(node.mnt, b"spread", before_begin=spread)
        check_coordinators()
