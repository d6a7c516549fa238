#!/usr/bin/env python3
# Lines in pieces and rejected writes work on every mount of a cluster, also across a reload.
from pieces import *
from three import *


def check_reassignment(node: Node) -> None:
    """`reassign` waits for its newline, even if its first piece looks like a whole command."""
    def placement() -> tuple[str, bytes]:
        cluster.converge()
        return node.status("orders")[0]["replicas"], node.read("cluster/control")

    node.append("cluster/control", b"create orders replication.factor=3\n")
    cluster.wait_in_sync("orders")
    before = placement()
    first, second, third = reversed(before[0].split(","))
    with opened(node.path("cluster/control"), os.O_WRONLY) as fd:
        send(fd, f"reassign orders 0 {first},{second},{third}")
        assert_eq(before, placement(), "inside a node ID")
        assert_errno("ENOENT", send, fd, "0\n")
    with opened(node.path("cluster/control"), os.O_WRONLY) as fd:
        send(fd, f"reassign orders 0 {first}")
        assert_eq(before, placement(), "after the first node ID")
        send(fd, f",{second},{third}\n")
    wait_until(lambda: placement() == (f"{first},{second},{third}", b""), 20,
               "the partition has three replicas in the new order")


with Cluster() as cluster, Mount("client", [node.port for node in cluster]) as client:
    check_reassignment(cluster[1])
    for n, node in enumerate((*cluster, client)):
        check_group(node.path(""), f"t{n}")
        check_transaction(node.path(""), f"t{n}")
        check_queue(node.path(""), f"t{n}", client.reload if node is client else lambda: None)
