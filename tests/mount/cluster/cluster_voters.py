#!/usr/bin/env python3
# flags: slow timeout=120
# Five brokers vote, on as many racks as possible. The others follow the metadata without a vote,
# and take over when a voter is removed.
import os

from t import TOPICFS, allow_log, assert_eq, run, wait_until
from three import Cluster

NODES = tuple(range(1, 9))
RACKS = dict(zip(NODES, "aaaaabcd", strict=True))


def running():
    return [node for node in cluster if node.process.poll() is None]


def voters():
    return [node.number for node in running() if b"\ntopicfs_voter 1\n" in node.read("metrics")]


def check_everywhere(name):
    """A change on the last broker is visible on all mounts as soon as it returns."""
    os.mkdir(running()[-1].path("topics/" + name))
    for node in running():
        assert os.path.isdir(node.path("topics/" + name)), node.number


allow_log("is down|ending the session|removed from the cluster|relays its|not in sync|no quorum")
cluster = Cluster("--set", "journal.bytes=1048576", nodes=NODES, listed=NODES)
for member in cluster:
    member.argv += ["--rack", RACKS[member.number]]
with cluster:
    wait_until(lambda: sorted(RACKS[n] for n in voters()) == list("aabcd"), 30)
    check_everywhere("first")

    observers = [n for n in NODES if n not in voters()]
    cluster[observers[0]].kill()
    check_everywhere("meanwhile")
    cluster[observers[0]].start()
    cluster[observers[0]].wait_ready()
    assert os.path.isdir(cluster[observers[0]].path("topics/meanwhile"))

    # Both voters of a rack fail, and one of them is replaced.
    gone = [n for n in voters() if RACKS[n] == "a"]
    for number in gone:
        cluster[number].kill()
    check_everywhere("second")
    cluster[gone[1]].start()
    cluster[gone[1]].wait_ready()
    cluster[8].append("cluster/control", b"remove %d\n" % gone[0])
    wait_until(lambda: len(voters()) == 5, 30)

    leaver = cluster[next(n for n in observers if n not in voters())]
    cluster[8].append("cluster/control", b"drain %d\n" % leaver.number)
    wait_until(lambda: not cluster[8].read("cluster/control"), 30)
    cluster[8].append("cluster/control", b"remove %d\n" % leaver.number)
    assert_eq(0, leaver.process.wait(20))
    check_everywhere("third")

    too_many = ",".join(f"{n}@127.0.0.1:{n}" for n in range(1, 258))
    said = run("sh", "-c", '"$@" 2>&1', "sh", TOPICFS, "broker", "--data", "none", "--listen",
               "127.0.0.1:1", "--cluster", too_many, status=2, cwd=".")
    assert b"limit of 256 brokers" in said, said
