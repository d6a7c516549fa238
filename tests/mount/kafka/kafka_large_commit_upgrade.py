#!/usr/bin/env python3
# A transaction with 70 MB of offsets makes every coordinator of release fc7f0ee8 abort, and leaves
# a batch in their logs that fits in no message. A new broker finishes that commit while the others
# are still old. It then serves as much in one request.
import os
import subprocess

from kafka_group_client import GroupClient
from kafka_wire import Transactional, array, error_at, pack, settled
from clients import short
from t import TOPICFS, allow_log, assert_eq, wait_until
from three import Cluster, Node, free_ports, release

PARTITIONS = 17400


def send_offsets(producer: Transactional, mark: bytes, per_request: int) -> None:
    assert_eq(0, settled(lambda: producer.add_offsets(1)))
    who = short(producer.name) + short(b"g") + pack("qh", producer.id, producer.epoch)
    for first in range(0, PARTITIONS, per_request):
        entries = (pack("iq", p, 0) + short(mark * 4096) for p in range(first, first + per_request))
        response = producer.via.ask(28, 0, who + array(short(b"t") + array(*entries)))
        assert_eq(0, error_at(response, -2))


def connect(node: Node) -> GroupClient:
    def attempt() -> GroupClient | None:
        try:
            return GroupClient(ports[node.number])
        except ConnectionError:
            return None

    return wait_until(attempt, 30, f"the gateway of broker {node.number} listens")


def has_offsets(node: Node, mark: str) -> bool:
    wanted = (0, PARTITIONS // 2, PARTITIONS - 1)
    got = connect(node).fetch("g", "t", wanted, is_stable=True)
    return bool(got == [(p, 0, -1, mark * 4096) for p in wanted])


def coordinator(name: str = "__consumer_offsets") -> Node:
    return cluster[int(cluster[1].status(name)[0]["leader"])]


def has_aborted(node: Node) -> bool:
    return "precondition failed" in node.said()


def halt(node: Node) -> None:
    """The broker's process may be starting or aborting at this moment."""
    node.process.kill()
    node.process.wait()
    subprocess.run(["umount", "-l", node.mnt], stderr=subprocess.DEVNULL, check=False)


allow_log("is down|ending the session|net/frame.c.*precondition failed|giving up|offline"
          "|killed by signal")
cluster = Cluster("--set", "offsets.topic.num.partitions=1")
ports = dict(zip((1, 2, 3), free_ports(3), strict=True))
for node in cluster:
    node.argv[0] = release("fc7f0ee8")
    node.argv += ["--kafka", f"127.0.0.1:{ports[node.number]}"]
with cluster:
    cluster[1].append("cluster/control",
                      b"create t num.partitions=%d replication.factor=1\n" % PARTITIONS)
    os.mkdir(cluster[1].path("groups/g"))
    cluster.wait_in_sync("__consumer_offsets")
    first = coordinator()
    producer = Transactional(connect(first), b"x", 600000)
    send_offsets(producer, b"a", 200)
    producer.send_end(True)
    wait_until(lambda: sum(map(has_aborted, cluster)) > 1, 120, "two coordinators have aborted")
    for node in cluster:
        halt(node)

    # An old broker aborts whenever it leads, so only one that never did can stay old.
    old = next((node for node in cluster if not has_aborted(node)), first)
    for node in cluster:
        if node is not old:
            node.argv[0] = TOPICFS
        node.start()
    for node in cluster:
        node.wait_ready()
    new = next(node for node in cluster if node is not old)
    wait_until(lambda: has_offsets(new, "a"), 120, "the commit is finished")
    cluster.wait_in_sync("__consumer_offsets")

    old.argv[0] = TOPICFS
    old.restart()
    cluster.wait_in_sync("__consumer_offsets")
    # If the coordinator moved during the request, a retry would exceed the transaction's limit.
    wait_until(lambda: first is coordinator() is coordinator("__topicfs_transaction_data"), 60,
               "the coordinator has returned to its preferred broker")
    leader = first
    producer = Transactional(connect(leader), b"y", 600000)
    send_offsets(producer, b"b", PARTITIONS)
    assert_eq(0, settled(producer.commit))
    leader.restart(kills=True)
    wait_until(lambda: has_offsets(leader, "b"), 120, "the next coordinator has the offsets")
    assert_eq([], [node.number for node in cluster if node is not old and has_aborted(node)])
