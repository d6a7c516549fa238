#!/usr/bin/env python3
# flags: slow timeout=180
"""Several instances of topicfs pipe produce each result and each dead letter once, while they,
their commands and the brokers are killed. One instance uses the socket."""
import random

from three import *

PARTITIONS = 4
rng = random.Random(os.environ.get("TOPICFS_SEED"))
# Some runs are killed after they have written their output, but never those of a single record.
COMMAND = ["sh", "-c", """awk -v pid=$$ '/bad/ { exit 1 } { print "done", $0 }
           END { fflush(); if (NR > 1 && pid % 9 == 0) system("kill -9 " pid) }'"""]


class Pipes:
    def __init__(self, places):
        self.places = places
        self.processes = [self.start(place) for place in places]
        self.values = []

    def start(self, place, *options):
        return subprocess.Popen([TOPICFS, "pipe", *place, "--batch", "20", "--dead-letters",
                                 "--attempts", "1", *options, "g", "in", "out", "--", *COMMAND])

    def produce(self, mount):
        for partition in range(PARTITIONS):
            values = [f"{partition} {len(self.values) + i}" for i in range(40)]
            values[rng.randrange(40)] += " bad" if rng.random() < 0.3 else ""
            with open(f"{mount}/topics/in/{partition}", "a", encoding="ascii") as file:
                file.write("\n".join(values) + "\n")
            self.values += values

    def await_progress(self, mount):
        """Returns at a random moment while the instances are busy."""
        size = os.stat(f"{mount}/topics/out/0").st_size
        self.produce(mount)
        wait_until(lambda: os.stat(f"{mount}/topics/out/0").st_size > size, 30, "new output")
        pause(rng.random() / 50)

    def replace(self, index, number):
        process = self.processes[index]
        assert process.poll() is None
        process.send_signal(number)
        process.wait(10)
        self.processes[index] = self.start(self.places[index])

    def finish(self, mount):
        for process in self.processes:
            assert process.poll() is None
            process.kill()
            process.wait()
        assert_eq(0, self.start(("--mount", mount), "--once").wait(60))
        with open(f"{mount}/topics/out/0", encoding="ascii") as file:
            done = file.read().splitlines()
        with open(f"{mount}/topics/g.dlq/all", encoding="ascii") as file:
            letters = file.read().splitlines()
        assert_eq(sorted(v for v in self.values if "bad" in v), sorted(letters))
        good = [v for v in self.values if "bad" not in v]
        for partition in range(PARTITIONS):
            assert_eq([f"done {v}" for v in good if v[0] == str(partition)],
                      [line for line in done if line[5] == str(partition)])
        # An instance removes the IDs of members that have left.
        assert len(os.listdir(f"{mount}/transactions")) <= len(self.processes)


def create_topics(mount):
    with open(f"{mount}/cluster/control", "w", encoding="ascii") as control:
        control.write(f"create in num.partitions={PARTITIONS}\n")
    os.mkdir(f"{mount}/topics/out")


def has_members(mount, cnt):
    members = f"{mount}/groups/g/members"
    return os.path.exists(members) and len(os.listdir(members)) >= cnt


def on_one_broker():
    with Broker() as broker:
        create_topics(MNT)
        pipes = Pipes([("--mount", MNT), ("--mount", MNT), ("--data", DATA)])
        for turn in range(20):
            if turn % 7 == 6:
                wait_until(lambda: has_members(MNT, 3))
            pipes.await_progress(MNT)
            if turn % 7 == 6:
                broker.kill()
                broker.start()
            else:
                pipes.replace(rng.randrange(3), rng.choice((signal.SIGKILL, signal.SIGTERM)))
        pipes.finish(MNT)


def spreads(node):
    with contextlib.suppress(OSError):
        node.append("cluster/control", b"spread\n")
        return True
    return False


def on_three_brokers():
    with Cluster() as cluster:
        create_topics(cluster[1].mnt)
        cluster.converge("in", "out")
        pipes = Pipes([("--mount", cluster[1].mnt), ("--mount", cluster[2].mnt),
                       ("--data", cluster[3].data)])
        for name in ("__consumer_offsets", "out"):
            for _ in range(3):
                pipes.await_progress(cluster[1].mnt)
                pipes.replace(rng.randrange(3), signal.SIGKILL)
            wait_until(lambda: has_members(cluster[1].mnt, 3), 30)
            for synced in ("__consumer_offsets", "in", "out"):
                cluster.wait_in_sync(synced)
            leader = int(cluster[1].status(name)[0]["leader"])
            other = cluster[leader % 3 + 1].mnt
            pipes.await_progress(other)
            cluster[leader].kill()
            pipes.await_progress(other)
            cluster[leader].start()
            cluster[leader].wait_ready()
            if name != "out":
                # From here on, a group and its transactions have different coordinators.
                wait_until(lambda: spreads(cluster[1]), 30)
        pipes.finish(cluster[1].mnt)


on_one_broker()
on_three_brokers()
