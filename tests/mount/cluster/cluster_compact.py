#!/usr/bin/env python3
# flags: slow timeout=300
# Each of three brokers compacts its own replica of a partition. The resulting table is the same on
# every mount, whichever broker leads, and also on a broker that was down during compaction.
from three import *

KEYS = 30


def write(node, first, last):
    """Writes every key once per round, with one write per round."""
    for turn in range(first, last):
        node.append("topics/t/0.json", b"".join(
            b'{"key":"%d","value":"%d of %d %s"}\n' % (key, turn, key, b"." * 40)
            for key in range(KEYS)))


def table(node):
    """Returns (offset, value) of the newest record of each key."""
    lines = [json.loads(line) for line in node.read("topics/t/0.json").splitlines()]
    return {r["key"]: (r["offset"], r["value"]) for r in lines}


def count(node):
    return len(node.read("topics/t/0.json").splitlines())


def same_everywhere(end):
    def is_so():
        return all(node.status("t")[0]["end"] == str(end) for node in cluster)
    wait_until(is_so, 60, f"all end at {end}")
    want = {str(key): end - KEYS + key for key in range(KEYS)}
    for node in cluster:
        assert_eq(want, {key: offset for key, (offset, _) in table(node).items()},
                  f"broker {node.number}")
        assert_eq(table(cluster[1]), table(node), f"broker {node.number}")


with Cluster("--set", "log.cleaner.backoff.ms=50", "--set", "request.timeout.ms=2000") as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"cleanup.policy=compact\nsegment.bytes=8192\n"
                      b"min.cleanable.dirty.ratio=0\nmin.insync.replicas=1\n")
    cluster.wait_in_sync("t")
    write(cluster[1], 0, 40)
    same_everywhere(40 * KEYS)
    # One broker goes down with older records, and fetches a compacted log when it returns.
    cluster[3].kill()
    write(cluster[2], 40, 80)
    wait_until(lambda: count(cluster[1]) < 12 * KEYS, 60, "it is cleaned")
    cluster[3].start()
    cluster[3].wait_ready()
    cluster.wait_in_sync("t")
    same_everywhere(80 * KEYS)
    write(cluster[3], 80, 100)
    for node in cluster:
        wait_until(lambda n=node: count(n) < 12 * KEYS, 60, f"broker {node.number} has cleaned")
    same_everywhere(100 * KEYS)
    # Force a change of leader.
    leader = int(cluster[1].status("t")[0]["leader"])
    cluster[leader].kill()
    other = cluster[leader % 3 + 1]
    wait_until(lambda: other.status("t")[0]["leader"] not in ("0", str(leader)), 60, "a new leader")
    write(other, 100, 110)
    cluster[leader].start()
    cluster[leader].wait_ready()
    cluster.wait_in_sync("t")
    same_everywhere(110 * KEYS)

for node in cluster:
    run(TOPICFS, "verify", node.data, cwd=CASE_DIR)
