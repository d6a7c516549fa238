#!/usr/bin/env python3
# flags: slow waits timeout=120
"""Once every broker is ready, a read waits for the election instead of failing."""
from gated import GATED, stopped_disk
from three import *


def start(*nodes):
    for node in nodes:
        node.start()
    for node in nodes:
        node.wait_ready()


def check_power_loss():
    kill_together(*cluster)
    os.environ["REBOOTED"] = "1"
    with contextlib.ExitStack() as stack:
        # No replica can report its log, so the controller cannot elect one.
        with contextlib.ExitStack() as gates:
            for node in cluster:
                gates.enter_context(stopped_disk(f"{node.data}/t-0"))
            start(*cluster)
            readers = [stack.enter_context(Child(node.read, "topics/t/0")) for node in cluster]
        for reader in readers:
            assert_eq(b"one\n", reader.result(60))


def check_late_majority():
    for node in cluster:
        node.stop()
    start(cluster[1])
    assert_errno("EHOSTUNREACH", cluster[1].read, "topics/t/0")
    start(cluster[2], cluster[3])
    for node in cluster:
        assert_eq(b"one\n", node.read("topics/t/0"))


os.environ["SYNC_MS"] = "30"
cluster = Cluster()
for member in cluster:
    member.argv[0] = GATED
with cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    cluster[1].append("topics/t/0", b"one\n")
    cluster.converge("t")
    check_power_loss()
    check_late_majority()
