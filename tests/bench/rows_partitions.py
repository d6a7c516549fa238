"""Benchmarks of three brokers with many idle partitions. PARTITIONS sets their number."""
import os
import re
import time

from rows_cluster import NODES, Cluster
from sides import TOUCH_LIMIT_S, Changes, Failed, call, touch

PARTITIONS = int(os.environ.get("PARTITIONS", "50000"))
IDLE_S = 10
LIMIT_S = 300
POLL_S = 0.05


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


def wait_for(nodes, condition):
    """Waits for a condition on the brokers' metrics. Polling takes at most a fifth of the time."""
    limit = time.monotonic() + LIMIT_S
    with Changes() as changes:
        while True:
            begin = time.monotonic()
            if condition([gauges(node) for node in nodes]):
                return
            if begin > limit:
                raise Failed(f"the cluster has not settled after {LIMIT_S} s")
            changes.wait([node.proc.pid for node in nodes],
                         max(POLL_S, 4 * (time.monotonic() - begin)))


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
        wait_for(nodes[:-1], lambda found: led_cnt(found) == total)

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
    run |= {"failover": timed(fail_over), "rejoin": timed(rejoin)}
    # Leadership then returns to the restarted broker.
    wait_for(nodes, lambda found: found[-1]["leader_partitions"] >= partitions // len(NODES) and
             is_in_sync(found, total))
    run["also_dead"] = max(sum(gauges(node)["sessions_lost_total"] for node in nodes) - 1, 0)
    return run


def rows(bench, Row, Metric):
    def arm(partitions):
        def run():
            cluster = Cluster(bench, "many")
            try:
                cluster.start()
                return measure(bench, cluster, partitions)
            finally:
                cluster.close()
        return run

    def growth(title, key):
        return Metric(f"  {title}, against a tenth of them", key, "ns", under="tenth", most=12)

    arms = {"topicfs": arm(PARTITIONS), "tenth": arm(PARTITIONS // 10)}
    return [Row("partitions", "scale", arms, [
        Metric(f"3 brokers, {PARTITIONS:,} idle partitions, % of a core", "idle", "", limit=1),
        Metric("  resident memory of a broker", "rss", "KiB", limit=150 * 1024),
        Metric("  append latency, against no idle partitions", "append_growth", "", limit=1.2),
        Metric("  a broker killed, until all have a leader", "failover", "ns", limit=2e9),
        Metric("  its restart, until all are in sync", "rejoin", "ns", limit=30e9),
        Metric("  other brokers declared dead", "also_dead", "", limit=0),
        growth("create", "create"), growth("fail over", "failover"), growth("rejoin", "rejoin")],
        rounds=1)]
