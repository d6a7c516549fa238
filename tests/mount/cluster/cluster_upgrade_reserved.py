#!/usr/bin/env python3
# Users' topics with the names of later internal topics survive a rolling upgrade from release
# 29e0ce5, with the placement of all topics. Spread producers and Kafka transactions work next to
# them, also on a broker that is rebuilt from the controller's snapshot.
import os

from clients import Kafka
from kafka_wire import Connection, Transactional, settled
from t import TOPICFS, assert_eq, skip, wait_until
from three import Cluster, Node

OLD = os.environ["SOURCE"] + "/build/release/29e0ce5/build/topicfs"
TAKEN = ("__topicfs_producers", "__topicfs_transaction_data")
LARGE = b"x" * 400_000


def replicas(node: Node) -> list[str]:
    return [p["replicas"] for name in (*TAKEN, "t") for p in node.status(name)]


def suffixed(node: Node, name: str) -> list[str]:
    return [t for t in os.listdir(node.path("topics")) if t.startswith(name + "-")]


def use(node: Node, rounds: int) -> None:
    node.append(f"topics/{TAKEN[0]}/producers/a", b"once\n")
    with Kafka(mount=node.mnt) as kafka:
        p = Transactional(Connection(kafka.port), b"p")
        assert_eq(0, settled(p.begin))
        assert_eq(0, settled(lambda: p.produce(0, LARGE, topic=TAKEN[1].encode())))
        assert_eq(0, settled(p.commit))
    assert_eq(b"old\n" + b"once\n" * rounds, node.read(f"topics/{TAKEN[0]}/0"))
    assert b"old\n" + (LARGE + b"\n") * rounds == node.read(f"topics/{TAKEN[1]}/0")


def wait_in_sync() -> None:
    for name in os.listdir(one.path("topics")):
        cluster.wait_in_sync(name)


if not os.path.exists(OLD):
    skip("make test-slow builds release 29e0ce5")
cluster = Cluster("--set", "offsets.topic.num.partitions=3")
one, three = cluster[1], cluster[3]
for each in cluster:
    each.argv[0] = OLD
with cluster:
    for topic in (*TAKEN, "t"):
        os.mkdir(one.path("topics/" + topic))
        one.append(f"topics/{topic}/0", b"old\n")
    os.mkdir(one.path("groups/g"))
    one.append("groups/g/commit", b"t 0 1\n")
    wait_in_sync()
    placed = replicas(one)
    for each in cluster:
        each.stop()
        each.argv[0] = TOPICFS
        each.start()
        each.wait_ready()
        wait_in_sync()
        assert_eq(placed, replicas(each))
    use(one, 1)
    one.append("cluster/control", b"spread\n")
    wait_until(lambda: suffixed(one, TAKEN[0]), 30, "the producers are spread")
    use(one, 2)
    wait_in_sync()
    three.stop()
    for i in range(10100):
        os.chmod(one.path("topics/t"), 0o755 | (i % 2) << 4)
    three.start()
    three.wait_ready()
    assert "installed the controller's snapshot" in three.said()
    use(three, 3)
    assert_eq([1, 1], [len(suffixed(three, name)) for name in TAKEN])
    assert_eq([1, 1], [len(three.status(name)) for name in TAKEN])
