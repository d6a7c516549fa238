#!/usr/bin/env python3
# flags: slow timeout=120
# Brokers 1 and 2 share one host, and 3 and 4 another. New partitions use both hosts, and with
# rebalance.interval.ms the cluster repairs a placement that does not.
from three import *


def control(text):
    with opened(cluster[1].path("cluster/control"), os.O_WRONLY) as fd:
        os.write(fd, text.encode())


def placement():
    return [[int(n) for n in part["replicas"].split(",")] for part in cluster[1].status("t")]


def is_spread():
    return all(sorted(n > 2 for n in nodes) == [False, True] for nodes in placement())


cluster = Cluster(nodes=())
cluster.list = ",".join(f"{n}@127.0.0.{(n + 1) // 2}:{port}"
                        for n, port in enumerate(free_ports(4), 1))
cluster.nodes = {n: Node(n, cluster.list, ("--set", "rebalance.interval.ms=500"))
                 for n in range(1, 5)}
with cluster:
    wait_until(lambda: any("avoids shared hosts" in node.said() for node in cluster), 20,
               "placement considers hosts")
    control("create t num.partitions=8 replication.factor=2")
    assert is_spread(), placement()
    control("".join(f"reassign t {i} 1,2\n" for i in range(8)))
    wait_until(lambda: any("the rebalance has reassigned" in node.said() for node in cluster)
               and is_spread() and not cluster[1].read("cluster/control"), 60, "it is repaired")
    assert_eq(dict.fromkeys(range(1, 5), 4),
              collections.Counter(n for nodes in placement() for n in nodes))
