#!/usr/bin/env python3
# flags: slow timeout=120
# Kafka clients place, move and elect the replicas of a cluster, and no record is lost.
import contextlib
import os

from clients import Kafka
from kafka_administration import (
    BAD_ASSIGNMENT, BAD_FACTOR, NO_ELIGIBLE, NO_PREFERRED, NOT_MOVING, NOT_NEEDED, PREFERRED,
    SET, UNCLEAN, Administrator)
from t import assert_eq, assert_errno, wait_until
from three import Cluster


def column(name, field="replicas"):
    return [part[field] for part in cluster[1].status(name)]


def settle(name, *replicas):
    wait_until(lambda: not client.moves() and column(name) == list(replicas) == column(name, "isr"),
               30, f"{name} is on {replicas}")


with Cluster("--set", "default.replication.factor=2") as cluster, contextlib.ExitStack() as stack:
    client = Administrator(stack.enter_context(Kafka(mount=cluster[1].mnt)).port)
    os.mkdir(cluster[1].path("topics/made"))
    assert_eq(0, client.create("default"))
    assert_eq([2, 2], [len(column(name)[0].split(",")) for name in ("made", "default")])
    assert_eq([0, 0], [client.delete(name) for name in ("made", "default")])

    # Assignments.
    for replicas in ([(0, [1, 4])], [(0, [2, 2])], [(0, [1, 2]), (1, [3])]):
        assert_eq(BAD_ASSIGNMENT, client.create("t", replicas=replicas, dry=True), str(replicas))
    assert_eq(BAD_FACTOR, client.create("t", 1, 4))
    assert_eq(0, client.create("t", replicas=[(1, [2, 1]), (0, [3, 2])]))
    assert_eq(BAD_ASSIGNMENT, client.grow("t", 3, [[1]]))
    assert_eq(0, client.grow("t", 3, [[1, 3]]))
    assert_eq((["3,2", "2,1", "1,3"], ["3", "2", "1"]), (column("t"), column("t", "leader")))
    for number in range(3):
        cluster[1].append(f"topics/t/{number}", b"one\n")

    # Moves. The replication factor changes only for the whole topic.
    assert_eq([0, BAD_FACTOR, BAD_ASSIGNMENT], client.reassign("t", {0: [1, 2], 1: [1], 2: [1, 4]}))
    settle("t", "1,2", "2,1", "1,3")
    everywhere = dict.fromkeys(range(3), (1, 2, 3))
    assert_eq([BAD_FACTOR] * 3, client.reassign("t", everywhere, changes_factor=False))
    assert_eq([BAD_FACTOR, BAD_FACTOR, BAD_ASSIGNMENT],
              client.reassign("t", {**everywhere, 2: [1, 2, 2]}))
    assert_eq([0] * 3, client.reassign("t", everywhere))
    settle("t", "1,2,3", "1,2,3", "1,2,3")
    assert_eq([0] * 3, client.reassign("t", {0: [1], 1: [2], 2: [3]}))
    settle("t", "1", "2", "3")
    assert_eq([b"one\n"] * 3, [cluster[1].read(f"topics/t/{number}") for number in range(3)])

    # The controller also restores the preferred leader, so it may be first.
    assert_eq(0, client.create("e", replicas=[(0, [1, 3, 2])]))
    assert_eq([0], client.reassign("e", {0: [3, 1, 2]}))
    assert client.elect(PREFERRED, "e", 0)["e", 0] in (0, NOT_NEEDED)
    wait_until(lambda: column("e", "leader") == ["3"], 10, "broker 3 leads")

    # A move to a broker that is down lasts until it is cancelled.
    assert_eq(0, client.create("u", replicas=[(0, [2, 3])], settings={"min.insync.replicas": "1"}))
    cluster[3].stop()
    wait_until(lambda: column("t", "leader")[2] == "0", 30, "partition 2 is offline")
    assert_eq(BAD_ASSIGNMENT, client.create("down", replicas=[(0, [3])]))
    assert_eq([0], client.reassign("t", {0: [3]}))
    assert_eq({("t", 0): ([3, 1], [3], [1])}, client.moves())
    assert_eq([0, NOT_MOVING], client.reassign("t", {0: None, 1: None}))
    settle("t", "1", "2", "3")
    assert_eq(b"one\n", cluster[2].read("topics/t/0"))
    assert_eq(0, client.create("raised", replicas=[(0, [1])]))
    assert_eq([0], client.reassign("raised", {0: [1, 3]}))
    assert_eq({("raised", 0): ([1, 3], [3], [])}, client.moves())
    assert_eq(0, client.delete("raised"))
    assert_eq({("e", 0): NO_PREFERRED}, client.elect(PREFERRED, "e", 0))
    assert_eq({("t", 2): NO_ELIGIBLE}, client.elect(UNCLEAN))
    assert_eq({("e", 0): NOT_NEEDED}, client.elect(UNCLEAN, "e", 0))

    # Only an unclean election brings back a partition whose in-sync replica is gone.
    assert_eq([0, 0], [client.delete(name) for name in ("t", "e")])
    cluster[2].stop()
    cluster[3].start()
    cluster[3].wait_ready()
    wait_until(lambda: column("u", "leader") == ["0"], 30, "u is offline")
    assert_eq({("u", 0): NO_PREFERRED}, client.elect(PREFERRED, "u", 0))
    assert_eq(["0"], column("u", "leader"))
    assert_eq({("u", 0): 0}, client.elect(UNCLEAN))
    assert_eq(["3"], column("u", "leader"))

    # Broker 3 has not met broker 2 since its start, which must not disable any setting.
    other = Administrator(stack.enter_context(Kafka(mount=cluster[3].mnt)).port)
    assert_eq(0, other.alter("u", ("file.delete.delay.ms", SET, "5")))
    assert_eq(0, other.replace("u", {"compression.type": "gzip"}))
    assert_eq({"compression.type": "gzip"}, other.own("u"), "the cluster is new")
    assert_eq(0, other.grow("u", 2))
    # Broker 2 has the only replica of a partition in the trash.
    assert_errno("EBUSY", cluster[1].append, "cluster/control", b"remove 2\n")
    cluster[1].append("cluster/control", b"purge all\n")
    cluster[1].append("cluster/control", b"remove 2\n")
    cluster.converge()
    assert_eq(0, other.alter("u", ("preallocate", SET, "true")))
