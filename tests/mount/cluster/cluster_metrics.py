#!/usr/bin/env python3
# flags: slow timeout=120
# The cluster metrics show which replicas and brokers are missing, and count losses and recoveries.
# A sum over all brokers counts each partition once. The log names each counted event.
import signal

from openmetrics import read_metrics
from three import *


def get(node, name):
    return read_metrics(node.mnt)[0]["topicfs_" + name]


def total(name):
    return sum(get(node, name) for node in cluster if node.process.poll() is None)


def wait_total(wanted, name):
    wait_until(lambda: total(name) == wanted, 20, f"{name} is {wanted}")


def count_told(nodes, regex):
    return sum(len(re.findall(regex, node.said(), re.M)) for node in nodes)


def stop_all_but(node):
    others = [other.pid for other in cluster if other is not node]
    for pid in others:
        os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: all(map(is_stopped, others)), 10, "they stand still")


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"num.partitions=3\nmin.insync.replicas=3\n")
    os.mkdir(cluster[1].path("topics/two"))  # two replicas are enough
    cluster.wait_in_sync("t")
    cluster.wait_in_sync("two")
    parts = len(cluster[1].read("cluster/partitions").splitlines())
    wait_total(parts, "leader_partitions")
    wait_total(0, "under_replicated_partitions")
    for name, wanted in (("under_min_isr_partitions", 0), ("offline_partitions", 0),
                         ("active_controller", 1), ("peers_connected", 6),
                         ("sessions_lost_total", 0), ("replica_truncations_total", 0),
                         ('brokers{state="up"}', 9), ("metadata_lag_records", 0)):
        assert_eq(wanted, total(name), name)
    number = int(cluster[1].read("cluster/controller").split()[0][3:])
    for node in cluster:
        assert_eq(number, get(node, "controller_node"))
        assert_eq(node.number == number, get(node, "active_controller"))
        assert get(node, "metadata_applied_records") > 0

    before = [total(f"replication_{way}_bytes_total") for way in ("in", "out")]
    cluster[1].append("topics/t/0", b"x" * 9999 + b"\n")
    after = [total(f"replication_{way}_bytes_total") for way in ("in", "out")]
    for was, now in zip(before, after):
        assert 20000 <= now - was < 25000, "two copies"

    # A broker that is not the controller crashes and returns.
    victim = cluster[number % 3 + 1]
    led = get(victim, "leader_partitions")
    assert led > 0
    names = ("isr_shrinks_total", "isr_expands_total", "leader_elections_total")
    before = {name: total(name) - get(victim, name) for name in names}
    rest = [node for node in cluster if node is not victim]
    in_sync = victim.status("two")[0]["isr"]
    victim.kill()
    wait_total(2, 'brokers{state="down"}')
    wait_total(parts, "under_replicated_partitions")
    assert_eq(3, total("under_min_isr_partitions"))
    assert_eq(parts, total("leader_partitions"))
    assert_eq(led, total("leader_elections_total") - before["leader_elections_total"])
    assert_eq(1, get(cluster[number], "sessions_lost_total"))
    assert_eq(2, total("peers_connected"))
    # With too few replicas left, the ISR does not shrink, because no other broker has every
    # acknowledged record.
    assert_eq(1, total("isr_shrinks_total") - before["isr_shrinks_total"])
    assert_eq(led, count_told(rest, r" is now the leader of partition \d, epoch [2-9]$"))
    left = rest[0].status("two")[0]["isr"]
    line = rf" two: in-sync replicas of partition 0: {left} \(before: {in_sync}\)$"
    assert_eq(1, count_told(rest, line))
    victim.start()
    victim.wait_ready()
    wait_total(0, "under_replicated_partitions")
    assert total("isr_expands_total") >= before["isr_expands_total"] + parts - 3
    assert_eq(0, total("under_min_isr_partitions"))

    # A leader crashes with unreplicated records. Its log is truncated when it returns.
    cluster[1].append("topics/t/config", b"acks=1\nmin.insync.replicas=2\n")
    cluster.wait_in_sync("t")
    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    stop_all_but(leader)
    # The first records still answer fetches that are pending: those that arrived within one or two
    # iterations of the leader's event loop, each of which handles up to 64 requests.
    for i in range(70):
        leader.append("topics/t/0", b"alone %d\n" % i)
    leader.kill()
    for node in cluster:
        if node is not leader:
            os.kill(node.pid, signal.SIGCONT)
    rest = [node for node in cluster if node is not leader]
    rest[0].append("topics/t/0", b"others\n")
    leader.start()
    leader.wait_ready()
    cluster.wait_in_sync("t")
    assert_eq(1, get(leader, "replica_truncations_total"))
    assert_eq(rest[0].read("topics/t/0"), leader.read("topics/t/0"))

    # Two brokers crash, so there is no controller.
    kill_together(*rest)
    wait_until(lambda: get(leader, "controller_node") == 0, 20, "the controller is gone")
    assert_eq(0, get(leader, "active_controller"))
