#!/usr/bin/env python3
# Brokers that get each other's data directories say so without a quorum, and lose nothing.
from three import *


def swap(a, b):
    os.rename(a.data, DATA)
    os.rename(b.data, a.data)
    os.rename(DATA, b.data)


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    cluster[1].append("topics/t/0", b"one\n")
    kill_together(*cluster)

    swap(cluster[1], cluster[2])
    for number, owner in (1, 2), (2, 1):
        expect_log(f"ERROR .*this data directory belongs to node {owner}, not {number}")
        cluster[number].start()
        assert_eq(1, cluster[number].process.wait(READY_S))

    swap(cluster[1], cluster[2])
    for node in cluster:
        node.start()
    for node in cluster:
        node.wait_ready()
    cluster[2].append("topics/t/0", b"two\n")
    assert_eq(b"one\ntwo\n", cluster[2].read("topics/t/0"))
