#!/usr/bin/env python3
# flags: slow timeout=120
# A cluster is upgraded to a simulated next release, in which changing permissions is a new feature.
# The metadata rejects that feature until the upgrade is finalized, which needs every broker and
# connected mount. With upgrade.finalize=manual on any broker, a downgrade stays possible.
from openmetrics import read_metrics
from three import *

NEWER = os.environ["BUILD"] + "/tests/mount/newer"
MANUAL = ["--set", "upgrade.finalize=manual"]
TOPIC = "topics/t"


def exchange(node: Node, binary: str, options: list[str]) -> None:
    """Replaces the broker's binary. The other two brokers accept writes while it is down."""
    global cnt
    node.stop()
    cluster.wait_in_sync("t", 2)
    for other in cluster:
        if other is not node:
            other.append(TOPIC + "/0", b"%d\n" % cnt)
            cnt += 1
    node.argv = [binary, *arguments[node.number], *options]
    node.start()
    node.wait_ready()
    cluster.wait_in_sync("t")


def finalized(node: Node) -> float:
    return read_metrics(node.mnt)[0]["topicfs_finalized_wire_version"]


def change(node: Node) -> None:
    os.chmod(node.path(TOPIC), 0o700 + cnt % 64)


def is_blocked_by(node: Node, cause: str) -> bool:
    assert_errno("EBUSY", node.append, "cluster/control", b"finalize\n")
    return cause in node.read("errors").decode().splitlines()[-1]


cnt = 0
allow_log("rejected|finalized|client-only")
cluster = Cluster()
one, two, three = cluster
arguments = {node.number: node.argv[1:] for node in cluster}
mount = Mount("old", [node.port for node in cluster])
with cluster:
    os.mkdir(one.path(TOPIC))
    cluster.wait_in_sync("t")
    current = finalized(one)
    assert_eq(read_metrics(one.mnt)[0]["topicfs_wire_version"], current, "a new cluster's version")
    one.append("cluster/control", b"finalize\n")

    for node in (one, two):
        exchange(node, NEWER, MANUAL if node is two else [])
        assert_errno("ENOTSUP", change, node)
        assert b"finalize" in node.read("errors")
        assert b" upgrade=unfinalized" in node.read("cluster/controller")
    wait_until(lambda: is_blocked_by(one, "broker 3 "), 10, "broker 3 blocks the step")

    # Every broker is upgraded, and one of them is downgraded again.
    exchange(three, NEWER, [])
    exchange(one, TOPICFS, [])
    wait_until(lambda: is_blocked_by(three, "broker 1 "), 10, "broker 1 blocks the step")
    assert_eq([current] * 3, [finalized(node) for node in cluster])

    # No broker holds the step back, but a connected mount does.
    with mount:
        exchange(one, NEWER, [])
        exchange(two, NEWER, [])
        wait_until(lambda: is_blocked_by(one, "client-only mount"), 10, "the mount blocks it")
        assert_errno("ENOTSUP", mount.append, "cluster/control", b"finalize\n")
    for node in cluster:
        wait_until(lambda n=node: finalized(n) == current + 1, 60, "the automatic step")
        assert b"upgrade=" not in node.read("cluster/controller")
        change(node)

    # The older release is now rejected, as a mount and on a broker's data directory.
    mount.start()
    assert mount.process.wait(60) and "install the newer release" in mount.said()
    three.stop()
    three.argv[0] = TOPICFS
    three.start()
    wait_until(lambda: "is finalized: install" in three.said(), 60, "the rejection")
    assert ": ready" not in three.said()
    three.process.terminate()
    three.process.wait(60)
    change(one)
    three.argv[0] = NEWER
    three.start()
    three.wait_ready()
    cluster.wait_in_sync("t")
    for node in cluster:
        assert_eq([b"%d" % i for i in range(cnt)], node.read(TOPIC + "/0").split())
