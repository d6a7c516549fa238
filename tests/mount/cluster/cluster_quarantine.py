#!/usr/bin/env python3
# flags: timeout=180
# A group whose stored state aborts every coordinator costs the cluster only that group, also after
# a failover. Its offset is still there when the operator resumes it.
import contextlib
import os

from t import CASE_DIR, allow_log, assert_eq, wait_until
from three import Cluster, Node, kill_together

FIXED = os.environ["TOPICFS_FIXED"] = f"{CASE_DIR}/fixed"


def has_quarantine(node: Node) -> bool:
    return b"\ntopicfs_quarantined_objects 1" in node.read("metrics")


def retried(call) -> None:
    """Repeats a call while the brokers restart."""
    def attempt() -> bool:
        with contextlib.suppress(OSError):
            return call() is not False
        return False

    wait_until(attempt, 60)


allow_log("aborting.c.*assertion failed|killed by signal|is quarantined")
cluster = Cluster()
for member in cluster:
    member.argv[0] = os.environ["BUILD"] + "/tests/mount/aborting"
with cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/0", b"one\n")
    for name in "bad", "good":
        os.mkdir(cluster[1].path(f"groups/{name}"))
    cluster.wait_in_sync("__consumer_offsets")
    open(FIXED, "wb").close()
    cluster[1].append("groups/bad/commit", b"t 0 1 poison-group\n")
    kill_together(*cluster)
    os.unlink(FIXED)
    for member in cluster:
        member.start()
    retried(lambda: any(has_quarantine(n) for n in cluster))
    first = next(n for n in cluster if has_quarantine(n))
    retried(lambda: first.append("groups/good/commit", b"t 0 0\n"))
    retried(lambda: cluster.wait_in_sync("__consumer_offsets"))
    first.kill()
    others = [n for n in cluster if n is not first]
    retried(lambda: any(has_quarantine(n) for n in others))
    for node in others:
        retried(lambda node=node: node.append("groups/good/commit", b"t 0 1\n"))
        retried(lambda node=node: node.append("topics/t/0", b"more\n"))
    open(FIXED, "wb").close()
    for node in filter(has_quarantine, others):
        node.append("cluster/control", b"resume all\n")
    retried(lambda: others[0].read("groups/bad/offsets/t/0").startswith(b"1 poison-group"))
    assert_eq([False, False], [has_quarantine(n) for n in others])
