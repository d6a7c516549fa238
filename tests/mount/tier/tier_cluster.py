#!/usr/bin/env python3
# flags: slow
"""Three brokers upload one copy. A wiped replica copies only the local tail, and a broker with
another store evicts nothing."""
import glob
import os

from t import *
from three import Cluster

STORE, OTHER = f"{CASE_DIR}/store", f"{CASE_DIR}/other"


def lines(first, cnt):
    return b"".join(b"record %093d\n" % i for i in range(first, first + cnt))


def write(node, first, cnt):
    for i in range(first, first + cnt, 5):
        node.append("topics/orders/0", lines(i, 5))


def local_start(node):
    paths = glob.glob(f"{glob.escape(node.data)}/orders-0/*.meta")
    return min((int(os.path.basename(path)[:20]) for path in paths), default=-1)


def has_one_copy(cnt):
    paths = sorted(glob.glob(f"{glob.escape(STORE)}/*/topics/orders/*/0/*.data.zst"))
    keys = [os.path.basename(path).split("-") for path in paths]
    return sum(int(key[1]) - int(key[0]) for key in keys) == cnt


os.mkdir(STORE)
os.mkdir(OTHER)
with Cluster("--set", f"remote.storage.url=file://{STORE}",
             "--set", "remote.snapshot.interval.ms=20", "--set", "remote.snapshot.retention.ms=0",
             "--set", "log.retention.check.interval.ms=20") as cluster:
    os.mkdir(cluster[1].path("topics/orders"))
    cluster[1].append("topics/orders/config",
                      b"remote.storage.enable=true\nremote.upload.interval.ms=20\n"
                      b"segment.bytes=1024\nlocal.retention.bytes=1500\n")
    cluster.wait_in_sync("orders")
    write(cluster[1], 0, 100)
    wait_until(lambda: all(local_start(node) > 50 for node in cluster), what="eviction")
    wait_until(lambda: has_one_copy(100), what="one copy")

    leader = cluster[int(cluster[1].status("orders")[0]["leader"])]
    wiped, other = (node for node in cluster if node is not leader)
    wiped.stop()
    wiped.wipe()
    wiped.start()
    wiped.wait_ready()
    wait_until(lambda: local_start(wiped) >= 0, what="the new replica")
    assert local_start(wiped) > 50
    cluster.wait_in_sync("orders")
    cluster.converge("orders")
    for node in cluster:
        assert_eq(lines(0, 100), node.read("topics/orders/0"))

    expect_log("is not this cluster's store")
    other.stop()
    other.argv = [word.replace(STORE, OTHER) for word in other.argv]
    other.start()
    other.wait_ready()
    cluster.wait_in_sync("orders")
    write(leader, 100, 100)
    wait_until(lambda: local_start(leader) > 150, what="eviction")
    wait_until(lambda: b"not this cluster's store" in other.read("errors"), what="the error")
    assert local_start(other) <= 100
    assert b"\ntopicfs_remote_suspended 1\n" in other.read("metrics")
    assert_eq([], glob.glob(f"{glob.escape(OTHER)}/*"))

    wiped.append("cluster/control", b"delete-records orders 0 33\n")
    assert_eq("33", wiped.status("orders")[0]["start"])
