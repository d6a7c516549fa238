#!/usr/bin/env python3
"""With flush.messages=1, the stopped disk of any replica delays the acknowledgment and the
visibility of a record, on brokers and on a client-only mount, although the topic has acks=0."""
import os
import pathlib
import select

from gated import GATED, stopped_disk
from t import Child, assert_eq, wait_until
from three import Cluster, Mount, Node


def has_stored(node: Node, line: bytes) -> bool:
    return line in pathlib.Path(node.data, "t-0", "00000000000000000000.data").read_bytes()


def check(slow: Node, via: Node) -> None:
    before, line = leader.read("topics/t/0"), f"{slow.number} {via.mnt}\n".encode()
    with stopped_disk(f"{slow.data}/t-0"):
        writer = Child(via.append, "topics/t/0", line)
        wait_until(lambda: all(has_stored(node, line) for node in cluster))
        assert not select.select([writer.pipe], [], [], 0.05)[0], "it is acknowledged"
        assert_eq(before, leader.read("topics/t/0"))
    with writer:
        writer.result()
    assert_eq(before + line, via.read("topics/t/0"))


# Without a journal, a sync waits at the gate of the partition's directory.
cluster = Cluster("--set", "journal.bytes=0")
for member in cluster:
    member.argv[0] = GATED
with cluster, Mount("client", [node.port for node in cluster]) as mount:
    os.mkdir(mount.path("topics/t"))
    cluster.wait_in_sync("t")
    mount.append("topics/t/config", b"acks=0\nflush.messages=1\n")
    mount.append("topics/t/0", b"first\n")
    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    follower = cluster[leader.number % 3 + 1]
    for disk in leader, follower:
        for each in leader, follower, mount:
            check(disk, each)
