"""The longest round of brokers whose many partitions are created, written, left idle and scraped.

TOPICS and REPLICAS set the sizes. Run as a program, this file creates and writes the topics."""
import glob
import os
import re
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from rows_cluster import Cluster
from rows_partitions import gauges, is_in_sync, led_cnt, timed, wait_for
from sides import MOUNTS, TOUCH_LIMIT_S, Changes, Failed, Mount, call, touch

TOPICS = int(os.environ.get("TOPICS", "60000"))
REPLICAS = int(os.environ.get("REPLICAS", "30000"))
WIDTH = 100  # the partitions of each replicated topic
WRITERS = 8
REMOVERS = 32
LIMIT_S = 900
SCRAPE_S = 5
IDLE_FILES = 200  # a broker that has closed its idle partitions has fewer descriptors


def fill(topics, topic_cnt, width):
    def write(idx):
        with open(f"{topics}/t{idx // width}/{idx % width}", "ab", buffering=0) as partition:
            partition.write(b"x" * 999 + b"\n")

    with open(f"{os.path.dirname(topics)}/cluster/control", "wb", buffering=0) as control:
        for i in range(topic_cnt):
            control.write(f"create t{i} num.partitions={width}\n".encode())
    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(topic_cnt * width)))


def output_of(argv, limit_s):
    code, out, err = call(argv, limit_s)
    if code:
        raise Failed(err.strip())
    return out


def longest_round_ns(nodes):
    texts = [output_of(["cat", f"{node.dir}/health", f"{node.dir}/metrics"], TOUCH_LIMIT_S)
             for node in nodes]
    return max(float(re.search(r"\ntopicfs_round_cpu_max_seconds (\S+)", text)[1])
               for text in texts) * 1e9


def write_and_idle(nodes, topic_cnt, width):
    """Scrapes until every partition is synced and closed. Returns the longest round."""
    output_of([sys.executable, __file__, f"{nodes[0].dir}/topics", str(topic_cnt), str(width)],
              LIMIT_S)
    limit = time.monotonic() + LIMIT_S
    with Changes() as changes:
        while any(len(os.listdir(f"/proc/{node.pids()[-1]}/fd")) > IDLE_FILES for node in nodes):
            if time.monotonic() > limit:
                raise Failed(f"idle partitions are still open after {LIMIT_S} s")
            longest_round_ns(nodes)
            changes.wait([node.proc.pid for node in nodes], SCRAPE_S)
    return longest_round_ns(nodes)


def kill(node):
    node.proc.kill()
    node.proc.wait()


def remove(data):
    """Removes the partitions in parallel, because each file can wait for the disk."""
    with ThreadPoolExecutor(REMOVERS) as pool:
        list(pool.map(shutil.rmtree, glob.glob(glob.escape(data) + "/t*-*")))
    shutil.rmtree(data, ignore_errors=True)


def one_broker(bench):
    node = Mount(bench.broker_argv("rounds", "rounds-data"), bench.sub("rounds"),
                 bench.sub("rounds.log"))
    MOUNTS.append(node)
    try:
        node.start()
        run = {"round": write_and_idle([node], TOPICS, 1)}
        # This record is in the journal, so recovery has to find its directory.
        touch(["sh", "-c", 'echo x >> "$1" && sync "$1"', "sh", f"{node.dir}/topics/t0/0"])
        kill(node)
        return run | {"start": timed(node.start)}
    finally:
        node.stop()
        MOUNTS.remove(node)
        remove(bench.sub("rounds-data"))


def three_brokers(bench):
    cluster = Cluster(bench, "rounds")
    nodes = list(cluster.nodes.values())

    def fail_over():
        kill(nodes[-1])
        wait_for(nodes[:-1], lambda found: led_cnt(found) == total, is_brief=True)

    try:
        cluster.start()
        touch(["mkdir", f"{nodes[0].dir}/topics/one"])
        cluster.wait_in_sync("one")
        total = led_cnt([gauges(node) for node in nodes]) + REPLICAS // WIDTH * WIDTH
        run = {"round": write_and_idle(nodes, REPLICAS // WIDTH, WIDTH)}
        wait_for(nodes, lambda found: is_in_sync(found, total))
        run["failover"] = timed(fail_over)
        return run | {"failover_round": longest_round_ns(nodes[:-1])}
    finally:
        for node in nodes:
            node.stop()
        for data in cluster.data_dirs:
            remove(data)
        cluster.close()


def rows(bench, Row, Metric):
    return [
        Row("rounds-topics", "rounds", {"topicfs": lambda: one_broker(bench)}, [
            Metric(f"{TOPICS:,} topics, CPU time of the longest round", "round", "ns", limit=50e6),
            Metric("  start after a kill", "start", "ns")], rounds=1),
        Row("rounds-replicas", "rounds", {"topicfs": lambda: three_brokers(bench)}, [
            Metric(f"3 brokers, {REPLICAS:,} replicas each, CPU time of the longest round",
                   "round", "ns", limit=100e6),
            Metric("  a broker killed, until all have a leader", "failover", "ns"),
            Metric("  the longest round, including that failover", "failover_round", "ns")],
            rounds=1)]


if __name__ == "__main__":
    fill(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))
