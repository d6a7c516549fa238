"""Benchmarks of three brokers with many idle partitions. PARTITIONS sets their number."""
import os
import re
import statistics
import time

from rows_cluster import NODES, Cluster
from sides import MOUNTS, TOUCH_LIMIT_S, Changes, Failed, Mount, call, touch

PARTITIONS = int(os.environ.get("PARTITIONS", "50000"))
IDLE_S = 10
LIMIT_S = 300
POLL_S = 0.05
KILLS = 3


def gauges(node):
    code, out, err = call(["cat", os.path.join(node.dir, "metrics")], TOUCH_LIMIT_S)
    if code:
        raise Failed(err.strip())
    return {name: int(value) for name, value in re.findall(r"\ntopicfs_(\w+) (\d+)\b", out)}


def cpu_s(node):
    """The CPU time of all threads of the broker."""
    ns = 0
    for pid in node.pids():
        for task in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{task}/schedstat", encoding="ascii") as stat:
                ns += int(stat.read().split()[0])
    return ns / 1e9


def wait_for(nodes, condition, is_brief=False):
    """Waits for a condition on the brokers' metrics. Polling takes at most a fifth of the time, or
    half of it if the wait is so brief that longer pauses would dominate it."""
    limit = time.monotonic() + LIMIT_S
    with Changes() as changes:
        while True:
            begin = time.monotonic()
            if condition([gauges(node) for node in nodes]):
                return
            if begin > limit:
                raise Failed(f"the cluster has not settled after {LIMIT_S} s")
            poll_s = time.monotonic() - begin
            changes.wait([node.proc.pid for node in nodes],
                         poll_s if is_brief else max(POLL_S, 4 * poll_s))


def led_cnt(found):
    return sum(each["leader_partitions"] for each in found)


def is_in_sync(found, cnt):
    return led_cnt(found) == cnt and not any(each["under_replicated_partitions"] or
                                             each["opening_partitions"] for each in found)


def timed(action):
    begin = time.monotonic_ns()
    action()
    return time.monotonic_ns() - begin


def idle_percent(nodes):
    before = [cpu_s(node) for node in nodes]
    with Changes() as changes:
        elapsed_s = timed(lambda: changes.wait([node.proc.pid for node in nodes], IDLE_S)) / 1e9
    return max(cpu_s(node) - was for node, was in zip(nodes, before, strict=True)) / elapsed_s * 100


def mount_rss_kib(bench, node):
    """The resident memory of a new client-only mount, which hosts no partition."""
    mount = Mount([bench.broker_path, "mount", "--mount", bench.sub("client"), "--bootstrap",
                   node.argv[node.argv.index("--listen") + 1]],
                  bench.sub("client"), bench.sub("client.log"))
    MOUNTS.append(mount)
    try:
        mount.start()
        gauges(mount)
        return mount.rss_kib()
    finally:
        mount.stop()
        MOUNTS.remove(mount)


def measure_unhosted(bench, cluster, partitions):
    """With one replica there are no ISR changes. Their log entries would count as memory too."""
    node = cluster.nodes[NODES[0]]
    before = mount_rss_kib(bench, node)
    touch(["sh", "-c", 'echo "create many num.partitions=$2 replication.factor=1" > "$1"', "sh",
           os.path.join(node.dir, "cluster", "control"), str(partitions)])
    return {"each": (mount_rss_kib(bench, node) - before) * 1024 / partitions}


def measure(bench, cluster, partitions):
    nodes = list(cluster.nodes.values())
    topics = os.path.join(nodes[0].dir, "topics")

    def append():
        """Returns the mean latency."""
        done = bench.client("append", "--path", topics + "/one/0", "--seconds", 1)
        return done["seconds"] / done["ops"]

    def create():
        touch(["sh", "-c", 'mkdir "$1" && echo "num.partitions=$2" > "$1/config"', "sh",
               topics + "/many", str(partitions)])
        wait_for(nodes, lambda found: is_in_sync(found, total))

    def fail_over():
        nodes[-1].proc.kill()
        nodes[-1].proc.wait()
        wait_for(nodes[:-1], lambda found: led_cnt(found) == total, is_brief=True)

    def rejoin():
        cluster.start()
        wait_for(nodes, lambda found: is_in_sync(found, total))

    touch(["mkdir", topics + "/one"])
    cluster.wait_in_sync("one")
    total = led_cnt([gauges(node) for node in nodes]) + partitions
    alone = append()
    run = {"create": timed(create)}
    run |= {"idle": idle_percent(nodes), "rss": max(node.rss_kib() for node in nodes)}
    run["append_growth"] = append() / alone
    failovers, rejoins = [], []
    for _ in range(KILLS):
        failovers.append(timed(fail_over))
        rejoins.append(timed(rejoin))
        # Leadership then returns to the restarted broker.
        wait_for(nodes, lambda found: found[-1]["leader_partitions"] >= partitions // len(NODES)
                 and is_in_sync(found, total))
    run |= {"failover": statistics.median(failovers), "rejoin": statistics.median(rejoins)}
    run["also_dead"] = max(sum(gauges(node)["sessions_lost_total"] for node in nodes) - KILLS, 0)
    return run


def rows(bench, Row, Metric):
    def arm(partitions, how=measure):
        def run():
            cluster = Cluster(bench, "many")
            try:
                cluster.start()
                return how(bench, cluster, partitions)
            finally:
                cluster.close()
        return run

    def growth(title, key):
        return Metric(f"  {title}, against a tenth of them", key, "ns", under="tenth")

    arms = {"topicfs": arm(PARTITIONS), "tenth": arm(PARTITIONS // 10)}
    unhosted = Row("unhosted", "scale", {"topicfs": arm(PARTITIONS, measure_unhosted)}, [
        Metric("bytes per partition on a client-only mount", "each", "")], rounds=1)
    return [unhosted, Row("partitions", "scale", arms, [
        Metric(f"3 brokers, {PARTITIONS:,} idle partitions, % of a core", "idle", ""),
        Metric("  resident memory of a broker", "rss", "KiB"),
        Metric("  append latency, against no idle partitions", "append_growth", ""),
        Metric("  a broker killed, until all have a leader", "failover", "ns"),
        Metric("  its restart, until all are in sync", "rejoin", "ns"),
        Metric("  other brokers declared dead", "also_dead", ""),
        growth("create", "create"), growth("fail over", "failover"), growth("rejoin", "rejoin")],
        rounds=1)]
