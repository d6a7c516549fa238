#!/usr/bin/env python3
"""Watchers get events on a leader, a follower, a broker without a replica and a client-only mount,
although they never read, and also after a reload and a failover."""

from t import pause, wait_until
from three import Cluster, Mount
from watchers import Watcher


def check(writer, nodes):
    for node in nodes:
        for watcher in watchers[node]:
            watcher.take()
    writer.append("topics/t/0.lines", b"x\n")
    for node in nodes:
        partition, everything, directory = watchers[node]
        partition.wait()
        everything.wait()
        directory.wait("0", "all")


with Cluster() as cluster, Mount("m", [node.port for node in cluster]) as mount:
    cluster[1].append("cluster/control", b"create t replication.factor=2 min.insync.replicas=1\n")
    cluster.converge(mounts=(mount,))
    cluster.wait_in_sync("t", 2)
    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    watchers = {
        node: [Watcher(node.path("topics/t" + file)) for file in ("/0", "/all.json", "")]
        for node in (*cluster, mount)
    }
    check(leader, watchers)
    mount.reload()
    # A remote partition that nobody uses stops following its leader after two seconds.
    pause(2.5)
    for _ in range(3):
        check(leader, watchers)
    leader.stop()
    del watchers[leader]
    survivor = next(iter(watchers))
    wait_until(lambda: survivor.status("t")[0]["leader"] not in ("0", str(leader.number)))
    check(survivor, watchers)
