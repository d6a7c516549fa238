#!/usr/bin/env python3
# flags: slow
"""A cluster with spread groups is restored from its store, and grows to three brokers again."""
import os
import shutil

from t import *
from three import Cluster

STORE = f"{CASE_DIR}/store"
URL = f"file://{STORE}"
PARTITIONS, GROUPS = 20, 12
OPTIONS = ("--set", f"remote.storage.url={URL}", "--set", "remote.snapshot.interval.ms=50")


def lines(partition):
    return b"".join(b"%d %d\n" % (partition, i) for i in range(20))


def offsets(path):
    """The commits of all groups, as a mount shows them."""
    found = []
    for i in range(GROUPS):
        with open(path(f"groups/g{i}/offsets/orders/{i}"), "rb") as file:
            found.append(int(file.read().split()[0]))
    return found


def is_backed_up():
    """Restores the newest snapshot, and looks at it with a broker that writes no snapshot."""
    shutil.rmtree(DATA, ignore_errors=True)
    run(TOPICFS, "restore", "--from", URL, "--data", DATA, cwd="/")
    with Broker():
        try:
            return offsets(lambda name: f"{MNT}/{name}") == list(range(1, GROUPS + 1))
        except (FileNotFoundError, IndexError):
            return False


def is_uploaded():
    said = run(TOPICFS, "verify", URL, status=None, cwd="/")[1]
    return b" %d records in " % (20 * PARTITIONS) in said


os.mkdir(STORE)
with Cluster(*OPTIONS) as cluster:
    os.mkdir(cluster[1].path("topics/orders"))
    cluster[1].append("topics/orders/config", b"num.partitions=%d\nremote.storage.enable=true\n"
                      b"remote.upload.interval.ms=20\n" % PARTITIONS)
    cluster.wait_in_sync("orders")
    for number in range(PARTITIONS):
        cluster[1].append(f"topics/orders/{number}", lines(number))
    wait_until(is_uploaded, what="the uploads")
    for number in range(GROUPS):
        os.mkdir(cluster[2].path(f"groups/g{number}"))
    cluster[2].append("cluster/control", b"spread\n")
    wait_until(lambda: len({p["leader"] for p in cluster[1].status("__consumer_offsets")}) == 3,
               limit_s=30, what="the spread")
    for number in range(GROUPS):
        cluster[3].append(f"groups/g{number}/commit", b"orders %d %d\n" % (number, number + 1))
    wait_until(is_backed_up, limit_s=30, what="a snapshot with the offsets")

    for node in cluster:
        node.stop()
    for node in cluster:
        node.wipe()
    run(TOPICFS, "restore", "--from", URL, "--data", cluster[2].data, "--take-over", "--yes",
        cwd="/")
    for node in cluster:
        node.start()
    for node in cluster:
        node.wait_ready()
    cluster.wait_in_sync("orders")
    assert_eq(list(range(1, GROUPS + 1)), offsets(cluster[2].path))
    for number in range(PARTITIONS):
        cluster[3].append(f"topics/orders/{number}", b"new\n")
        assert_eq(lines(number) + b"new\n", cluster[2].read(f"topics/orders/{number}"))
