#!/usr/bin/env python3
# flags: timeout=180
# Brokers are killed while nine writers use all mounts. Writers on the surviving mounts see a pause
# but no error. Acknowledged records are stored once, in order, and are the same on every mount. One
# broker returns with an empty disk.
import random
import threading

from three import *

seed = int(os.environ.get("TOPICFS_SEED") or random.randrange(1 << 30))
print("SEED", seed)
rng = random.Random(seed)
ROUNDS = 4


class Writer(threading.Thread):
    """Writes lines "MOUNT-PARTITION-N" with increasing N. Only a crash of its own broker may cause
    an error, after which the writer continues with the next number."""

    def __init__(self, node, number):
        super().__init__(daemon=True)
        self.node, self.number = node, number
        self.acked, self.errors = [], []
        self.is_over = threading.Event()

    def run(self):
        n = 0
        while not self.is_over.is_set():
            line, began = f"{self.node.number}-{self.number}-{n}", time.monotonic()
            n += 1
            try:
                self.node.append(f"topics/load/{self.number}", line.encode() + b"\n")
                self.acked.append(line)
            except OSError as e:
                self.errors.append((began, errno.errorcode[e.errno]))
                self.is_over.wait(0.02)


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/load"))
    cluster[1].append("topics/load/config", b"num.partitions=3\n")
    writers = [Writer(node, number) for node in cluster for number in range(3)]
    for writer in writers:
        writer.start()
    for turn in range(ROUNDS):
        victim = cluster[rng.choice(NODES)]
        marks = [len(writer.errors) for writer in writers]
        counts = [len(writer.acked) for writer in writers]
        victim.kill()
        others = [writer for writer in writers if writer.node is not victim]
        wait_until(lambda: all(len(writer.acked) > cnt + 2 for writer, cnt in zip(writers, counts)
                               if writer in others), 15, "the others go on")
        assert_eq([], [writer.errors[mark:] for writer, mark in zip(writers, marks)
                       if writer in others and writer.errors[mark:]], "errors on other mounts")
        if turn == ROUNDS - 1:
            victim.wipe()
        victim.start()
        victim.wait_ready()
        cluster.wait_in_sync("load")
    for writer in writers:
        writer.is_over.set()
    for writer in writers:
        writer.join(40)
    for number in range(3):
        texts = {node.read(f"topics/load/{number}") for node in cluster}
        assert_eq(1, len(texts), "different contents")
        lines = texts.pop().decode().splitlines()
        assert_eq(len(lines), len(set(lines)), f"lines of partition {number} are doubled")
        for writer in writers:
            if writer.number != number:
                continue
            own = [line for line in lines if line.startswith(f"{writer.node.number}-")]
            assert_eq(own, sorted(own, key=lambda line: int(line.rsplit("-", 1)[1])), "order")
            assert_eq([], [line for line in writer.acked if line not in set(own)][:5], "lost")
