#!/usr/bin/env python3
# A current gateway works on brokers of release 29e0ce5. It hands out producer ids, and it never
# answers an abort with TRANSACTION_ABORTABLE, which is fatal for librdkafka.
import os
import signal
from collections.abc import Callable

from clients import Kafka
from kafka_wire import NOT_AVAILABLE, Connection, Transactional
from t import allow_log, assert_eq, skip, sleep_in_mount, wait_until
from three import Cluster, Mount, Node

OLD = os.environ["SOURCE"] + "/build/release/29e0ce5/build/topicfs"


def producer_ids(cluster: Cluster) -> None:
    """An old mount yields random ids. A current one reserves blocks from the old controller."""
    with Mount("client", [node.port for node in cluster]) as client:
        ids = []
        for each in (cluster[1], client, client):
            with Kafka(mount=each.mnt) as gateway:
                via = Connection(gateway.port)
                ids += [via.new_producer_id(), via.new_producer_id()]
    assert_eq(6, len({i % (1 << 47) for i in ids}))
    assert 0 < ((ids[4] >> 16) - (ids[2] >> 16)) % (1 << 31) < 1000, ids


def crash(node: Node) -> None:
    """The supervisor keeps the mount and starts another broker."""
    os.kill(node.pid, signal.SIGKILL)


def restart(node: Node) -> None:
    node.kill()
    node.start()
    node.wait_ready()


def interrupt_abort(cluster: Cluster, fault: Callable[[Node], None], is_local: bool) -> None:
    for name in ("t", "__consumer_offsets"):
        cluster.wait_in_sync(name)
    owner = int(cluster[1].status("__consumer_offsets")[0]["leader"])
    node = cluster[owner if is_local else owner % 3 + 1]
    with Kafka(mount=node.mnt) as gateway:
        p = Transactional(Connection(gateway.port), b"a")
        assert_eq([0, 0], [p.begin(), p.produce(0, b"aborted")])
        os.kill(cluster[owner].pid, signal.SIGSTOP)
        p.send_end(False)
        threads = f"/proc/{gateway.process.pid}/task"
        wait_until(lambda: any(map(sleep_in_mount, os.listdir(threads))), 10, "the abort waits")
        fault(cluster[owner])
        errors = [p.ended()]
        wait_until(lambda: errors[-1] != NOT_AVAILABLE or errors.append(p.abort()), 60)
        assert_eq(0, errors[-1], f"abort after {fault.__name__}, local: {is_local}")
    assert_eq(b"", node.read("topics/t/0"))


if not os.path.exists(OLD):
    skip("make check-long builds release 29e0ce5")
allow_log("process .* (ended|was killed) by signal 9")  # The old release logs "ended".
three = Cluster()
for broker in three:
    broker.argv[0] = OLD
with three:
    os.mkdir(three[1].path("topics/t"))
    os.mkdir(three[1].path("transactions/a"))
    producer_ids(three)
    for failure in (crash, restart):
        for local in (True, False):
            interrupt_abort(three, failure, local)
