#!/usr/bin/env python3
# flags: slow timeout=120
# The voters spread over hosts, and a new partition gets a majority of its replicas on brokers that
# are running. It would otherwise acknowledge records that only one disk has.
from t import allow_log, assert_eq, wait_until
from three import Cluster, Node, free_ports

NODES = tuple(range(1, 9))
HOSTS = dict(zip(NODES, "11111223", strict=True))


def voters_by_host():
    hosts = [HOSTS[node.number] for node in cluster
             if b"\ntopicfs_voter 1\n" in node.read("metrics")]
    return [hosts.count(host) for host in "123"]


def check_leaders(cnt):
    cluster.converge()
    leaders = [int(part["leader"]) for part in cluster[1].status("t")]
    assert_eq([cnt // 7 * (n != down) for n in NODES], [leaders.count(n) for n in NODES])


def check_majority(name, factor):
    cluster.converge()
    for part in cluster[1].status(name):
        assert_eq(factor, len(set(part["replicas"].split(","))), f"the replicas in {part}")
        assert len(part["isr"].split(",")) > factor // 2, f"a minority is in sync: {part}"


allow_log("is down|ending the session|relays its|not in sync")
cluster = Cluster(nodes=())
cluster.list = ",".join(f"{n}@127.0.0.{HOSTS[n]}:{port}"
                        for n, port in zip(NODES, free_ports(len(NODES)), strict=True))
cluster.nodes = {n: Node(n, cluster.list, ("--set", "journal.bytes=1048576")) for n in NODES}
with cluster:
    wait_until(lambda: voters_by_host() == [2, 2, 1], 30, "the voters are spread over the hosts")

    down = 4
    cluster[down].kill()
    wait_until(lambda: b"state=down" in cluster[1].read("cluster/brokers"), 30)
    cluster[1].append("cluster/control", b"create t num.partitions=14 replication.factor=1\n")
    check_leaders(14)
    cluster[1].append("topics/t/config", b"num.partitions=28\n")
    check_leaders(28)

    cluster[5].kill()
    wait_until(lambda: cluster[1].read("cluster/brokers").count(b"state=down") == 2, 30)
    for factor in (2, 3, 4):
        cluster[1].append("cluster/control", b"create r%d num.partitions=24 replication.factor=%d\n"
                          % (factor, factor))
        check_majority(f"r{factor}", factor)
        cluster[1].append(f"topics/r{factor}/config", b"num.partitions=48\n")
        check_majority(f"r{factor}", factor)
    assert any("4" in part["replicas"] for part in cluster[1].status("r3")), "broker 4 has no share"
