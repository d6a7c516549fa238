#!/usr/bin/env python3
# flags: slow timeout=180
"""`health` on every mount names the broker whose disk is slow, with all brokers' sync times. `top`
lists it first, and it stays ready."""
import threading

from gated import GATED, stopped_disk
from health import await_clear, await_problem
from three import *
from web import Web


def keep_syncing():
    """The other brokers need syncs of their own for the comparison."""
    while not is_done.wait(0.2):
        cluster[1].append("topics/others/0", b"line\n")


def place(name, replicas):
    cluster[1].append("cluster/control",
                      f"create {name} replication.factor={replicas.count(',') + 1}\n".encode())
    cluster[1].append("cluster/control", f"reassign {name} 0 {replicas}\n".encode())
    wait_until(lambda: all(sorted(cluster[1].status(name)[0][field].split(","))
                           == replicas.split(",") for field in ("replicas", "isr")), 30)
    cluster.converge()


# Without a journal, a sync waits at the gate of the partition's directory. The disk must not count
# as stalled, however long the case takes.
cluster = Cluster("--set", "journal.bytes=0", "--set", "replica.lag.time.max.ms=180000")
cluster[3].argv[0] = GATED
is_done = threading.Event()
with cluster, Web(mount=cluster[3].mnt) as web:
    place("others", "1,2")
    place("own", "3")
    cluster[3].append("topics/own/0", b"first\n")
    with stopped_disk(f"{cluster[3].data}/own-0"):
        writer = Child(cluster[3].append, "topics/own/0", b"waits\n")
        threading.Thread(target=keep_syncing, daemon=True).start()
        for node in cluster:
            await_problem("broker-slow", "brokers/3", r"a sync takes [\d.]+ ms, compared with "
                          r"[\d.]+ ms on broker [12] and [\d.]+ ms on broker [12],", node.mnt)
        wait_until(lambda: re.search(
            rb"^publish p99 \S+, sync \S+ms on broker 3, \S+ms on [12], \S+ms on [12]$",
            run(TOPICFS, "top", "--count", "1", cluster[1].mnt, cwd="/"), re.M), 30)
        wait_until(lambda: web.get("/readyz").status == 200, 30, "the slow broker is ready")
        is_done.set()
    with writer:
        writer.result()
    await_clear("broker-slow", "brokers/3", cluster[1].mnt)
