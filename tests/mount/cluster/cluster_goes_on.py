#!/usr/bin/env python3
# flags: slow timeout=120
# An open file in producers/ keeps working when its mount's broker process is killed, and when the
# broker that owns the producers is killed. The writer sees no error, and its data is stored once.
import random

from three import *

seed = int(os.environ.get("TOPICFS_SEED") or random.randrange(1 << 30))
print("SEED", seed)
rng = random.Random(seed)
LINES = 500


def line(number, i):
    return b"%d-%d %s\n" % (number, i, b"#" * (i % 50))


ALL = sum(len(line(1, i)) for i in range(LINES))


def write_all(node, number):
    with opened(node.path(f"topics/t/producers/{number}"), os.O_WRONLY | os.O_APPEND) as fd:
        for i in range(LINES):
            what = line(number, i)
            # Write some lines in two pieces.
            for piece in [what[:5], what[5:]] if i % 7 == 0 else [what]:
                assert_eq(len(piece), os.write(fd, piece))
        return os.fstat(fd).st_size


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    cluster[1].append("topics/t/producers/0", b"begin\n")
    writers = [Child(write_all, node, node.number) for node in cluster]
    for part in range(3):
        wait_until(lambda part=part: os.stat(cluster[1].path("topics/t/producers/1")).st_size >=
                   ALL * part // 3, 20, "they go on")
        victim = cluster[rng.choice(NODES)]
        lives = victim.said().count(": ready")
        os.kill(victim.pid, signal.SIGKILL)
        wait_until(lambda victim=victim, lives=lives: victim.said().count(": ready") > lives, 30,
                   "the next one is ready")
        cluster.wait_in_sync("t")
        cluster.wait_in_sync("__transaction_state")
    sizes = [writer.result(60) for writer in writers]
    lines = cluster[2].read("topics/t/0").splitlines(True)
    for node, size in zip(cluster, sizes):
        own = [text for text in lines if text.startswith(b"%d-" % node.number)]
        assert_eq([line(node.number, i) for i in range(LINES)], own)
        assert_eq(sum(map(len, own)), size)
