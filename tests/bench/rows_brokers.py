"""Benchmarks of a large cluster and of its metadata. BROKERS sets the number of brokers."""
import concurrent.futures
import json
import os
import time

from rows_cluster import Cluster
from rows_partitions import LIMIT_S, gauges, is_in_sync, led_cnt, timed, wait_for
from sides import Failed, call, touch

BROKERS = int(os.environ.get("BROKERS", "100"))
RACK_CNT, PARTITIONS_EACH, WRITERS, SAMPLE = 10, 100, 8, 11
SETTINGS = ("--set", "journal.bytes=1048576")


def rack_of(number):
    """The first brokers share a rack, so the voters must have been spread out afterwards."""
    return (number - 1) * RACK_CNT // BROKERS


def append_to(mounts, partitions, line):
    def append(partition):
        path = f"{mounts[partition % len(mounts)].dir}/topics/many/{partition}"
        with open(path, "ab", buffering=0) as out:
            out.write(line)

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(append, partitions))


def measure(cluster):
    nodes = list(cluster.nodes.values())
    victims = [node for number, node in cluster.nodes.items() if not rack_of(number)]
    others = nodes[len(victims):]
    cnt = BROKERS * PARTITIONS_EACH
    total = led_cnt([gauges(node) for node in nodes]) + cnt

    touch(["sh", "-c", 'mkdir "$1" && echo "num.partitions=$2" > "$1/config"', "sh",
           others[0].dir + "/topics/many", str(cnt)])
    wait_for(nodes, lambda found: is_in_sync(found, total))
    wait_for(victims, lambda found: sum(each["voter"] for each in found) <= 1)
    led = [int(part["partition"]) for part in cluster.status(others[-1], "many")
           if not rack_of(int(part["leader"]))]
    append_to(others[:WRITERS], led, b"before\n")

    def fail_over():
        for node in victims:
            node.proc.kill()
        # Writing to all of them would measure how fast this machine appends.
        append_to(others[:WRITERS], led[::SAMPLE], b"first\n")
        wait_for(others, lambda found: led_cnt(found) == total)

    run = {"failover": timed(fail_over), "wrong": 0}
    append_to(others[:WRITERS], led, b"after\n")
    for i, partition in enumerate(led):
        with open(f"{others[-1].dir}/topics/many/{partition}", "rb") as records:
            run["wrong"] += records.read() != b"before\n%safter\n" % (b"first\n" * (not i % SAMPLE))
    run["rss"] = max(node.rss_kib() for node in others)
    return run


def rows(bench, Row, Metric):
    def run():
        cluster = Cluster(bench, "large", range(1, BROKERS + 1),
                          lambda number: ["--rack", f"r{rack_of(number)}", *SETTINGS])
        try:
            begin = time.monotonic_ns()
            cluster.start()
            return {"start": time.monotonic_ns() - begin} | measure(cluster)
        except OSError as why:
            raise Failed(str(why)) from why
        finally:
            cluster.close()

    def metadata():
        code, out, err = call([os.path.join(bench.build, "tests", "bench", "metadata")], LIMIT_S)
        if code:
            raise Failed(err.strip())
        return json.loads(out)

    million = Row("metadata", "scale", {"topicfs": metadata}, [
        Metric("metadata of 1,000,000 partitions, peak memory", "rss", "KiB"),
        Metric("  encode and load a snapshot", "snapshot", "ns"),
        Metric("  apply the failure of a broker", "down", "ns")], rounds=3)
    return [million, Row("brokers", "scale", {"topicfs": run}, [
        Metric(f"{BROKERS} brokers start", "start", "ns"),
        Metric("  a rack killed, until all are writable", "failover", "ns"),
        Metric("  partitions with wrong records", "wrong", ""),
        Metric("  resident memory of a broker", "rss", "KiB")], rounds=1)]
