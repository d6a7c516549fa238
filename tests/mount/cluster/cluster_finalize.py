#!/usr/bin/env python3
# With upgrade.finalize=manual, a single broker and a cluster reject new features until `finalize`.
# They run a simulated next release, in which changing permissions is new. A peer from before 0.5.0
# is rejected with a message that says how to upgrade it.
import os

from t import allow_log, assert_eq, assert_errno, run, wait_until
from three import Cluster, Mount, Node

MANUAL = ("--set", "upgrade.finalize=manual")
NEWER = os.environ["BUILD"] + "/tests/mount/newer"


def use_new_feature(node: Node) -> None:
    os.chmod(node.path("topics/t"), 0o700)


def check_held_back(node: Node) -> None:
    assert b" upgrade=unfinalized" in node.read("cluster/controller")
    assert_errno("ENOTSUP", use_new_feature, node)
    assert b"write finalize to cluster/control" in node.read("errors")


def check_finalized(node: Node) -> None:
    wait_until(lambda: b"upgrade=" not in node.read("cluster/controller"), 30, "the step")
    use_new_feature(node)
    node.append("cluster/control", b"finalize\n")


def a_single_broker(by_restart: bool) -> None:
    node = Node(9, "9@127.0.0.1:1", MANUAL)
    node.argv[0] = NEWER
    node.argv[node.argv.index("--node"):-len(MANUAL)] = []
    node.start()
    node.wait_ready()
    os.mkdir(node.path("topics/t"))
    node.restart()
    check_held_back(node)
    if by_restart:
        del node.argv[-len(MANUAL):]
        node.restart()
    else:
        node.append("cluster/control", b"finalize\n")
    check_finalized(node)
    node.argv += MANUAL
    node.restart(kills=True)
    check_finalized(node)
    node.stop()
    node.wipe()


def a_cluster() -> None:
    cluster = Cluster(*MANUAL)
    for node in cluster:
        node.argv[0] = NEWER
    with cluster:
        one, two, three = cluster
        os.mkdir(one.path("topics/t"))
        old = Mount("old", [one.port])
        old.argv[0] = NEWER
        old.start(env=os.environ | {"WIRE_VERSION_10": "1"})
        assert old.process.wait(60) and "upgrade to it and finalize first" in old.said()
        check_held_back(one)
        assert_errno("EINVAL", one.append, "cluster/control", b"finalize\nelect all\n")
        three.stop()
        wait_until(lambda: two.status("t")[0]["isr"].count(",") == 1, 30, "broker 3 is fenced")
        assert_errno("EBUSY", two.append, "cluster/control", b"finalize\n")
        assert b"broker 3 is down" in two.read("errors")
        three.start()
        three.wait_ready()
        cluster.wait_in_sync("t")
        wait_until(lambda: not run("echo finalize > cluster/control", cwd=two.mnt, status=None)[0],
                   30, "broker 3 is registered again")
        for node in cluster:
            check_finalized(node)


allow_log("too old|rejected")
assert_eq(b"", run(os.environ["SOURCE"] + "/packaging/tools/downgrade-table", "--check",
                   cwd="/"))
a_single_broker(False)
a_single_broker(True)
a_cluster()
