#!/usr/bin/env python3
# The brokers of a cluster are upgraded one at a time, and downgraded again, while programs write
# and read on all mounts. A new feature is rejected until all brokers support it.
from openmetrics import read_metrics
from three import *

NEWER = os.environ["BUILD"] + "/tests/mount/newer"
TOPIC = "topics/t"


def write_some() -> None:
    """Writes one line on each mount."""
    global cnt
    for node in cluster:
        node.append(TOPIC + "/0", b"%d\n" % cnt)
        cnt += 1


def exchange(node: Node, binary: str) -> None:
    """Replaces the broker's binary. The other two brokers accept writes while it is down."""
    node.stop()
    cluster.wait_in_sync("t", 2)
    for other in cluster:
        if other is not node:
            other.append(TOPIC + "/0", b"x\n")
    node.argv[0] = binary
    node.start()
    node.wait_ready()
    cluster.wait_in_sync("t")
    write_some()


def version(node: Node) -> float:
    """Returns the protocol version that all brokers are known to support."""
    return read_metrics(node.mnt)[0]["topicfs_wire_version"]


def change(node: Node) -> None:
    os.chmod(node.path(TOPIC), 0o700 + cnt % 64)


cnt = 0
cluster = Cluster()
one, two, three = cluster
with cluster:
    os.mkdir(one.path(TOPIC))
    cluster.wait_in_sync("t")
    change(one)
    wait_until(lambda: version(one) == version(two) > 1, 10, "they have met")
    known = version(one)
    for node in (one, two):
        exchange(node, NEWER)
        assert_errno("ENOTSUP", change, node)
        assert re.search("broker [23] may not support this operation", node.read("errors").decode())
        change(three)
    exchange(three, NEWER)
    for node in cluster:
        wait_until(lambda: version(node) == known + 1, 10, "it knows")
        change(node)

    # A broker that restarts remembers the version of a broker that is down.
    three.stop()
    one.stop()
    one.start()
    one.wait_ready()
    wait_until(lambda: version(one) == known + 1, 10, "it remembers")
    change(one)
    three.start()
    three.wait_ready()
    cluster.wait_in_sync("t")

    for node in cluster:
        exchange(node, TOPICFS)
    change(one)
    wanted = one.read(TOPIC + "/0")
    assert_eq([b"%d" % i for i in range(cnt)], [x for x in wanted.split() if x != b"x"])
    for node in cluster:
        assert_eq(wanted, node.read(TOPIC + "/0"))
