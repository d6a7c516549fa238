"""Benchmarks of a cluster with many consumer groups."""
import concurrent.futures
import os
import re
import time

from rows_cluster import Cluster
from rows_partitions import timed
from sides import Failed

BROKERS, GROUPS, CLIENTS, TARGET, LIMIT_S = 5, 10000, 8, 0.3, 60


def coordinated(node):
    with open(node.dir + "/metrics", encoding="utf-8") as metrics:
        return int(re.search(r"^topicfs_groups_coordinated (\d+)", metrics.read(), re.MULTILINE)[1])


def for_each_group(nodes, action):
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(lambda i: action(f"{nodes[i % len(nodes)].dir}/groups/group-{i}"),
                      range(GROUPS)))


def commit(group):
    with open(group + "/commit", "ab", buffering=0) as out:
        out.write(b"in 0 0\n")


def largest_share(nodes):
    """Leadership moves a few seconds after the replicas, so this waits for the target."""
    deadline = time.monotonic() + LIMIT_S
    while True:
        found = [coordinated(node) for node in nodes]
        if (sum(found) == GROUPS and max(found) <= TARGET * GROUPS) or time.monotonic() > deadline:
            return 100 * max(found) / max(sum(found), 1)
        time.sleep(0.2)


def rows(bench, Row, Metric):
    def run():
        cluster = Cluster(bench, "groups", range(1, BROKERS + 1), lambda _: [])
        try:
            cluster.start()
            nodes = list(cluster.nodes.values())
            os.mkdir(nodes[0].dir + "/topics/in")
            create = timed(lambda: for_each_group(nodes, os.mkdir))
            share = largest_share(nodes)
            return {"create": create, "share": share,
                    "commit": timed(lambda: for_each_group(nodes, commit))}
        except OSError as why:
            raise Failed(str(why)) from why
        finally:
            cluster.close()

    return [Row("many-groups", "scale", {"topicfs": run}, [
        Metric("10,000 groups on 5 brokers: create them", "create", "ns"),
        Metric("  percent of them on the busiest broker", "share", "", limit=100 * TARGET),
        Metric("  one commit in each", "commit", "ns")], rounds=1)]
