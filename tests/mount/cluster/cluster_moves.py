#!/usr/bin/env python3
# flags: timeout=120
# A partition keeps its old replicas until all new replicas have caught up. A broker that never
# returns can be removed, and its replicas move to other brokers.
from three import *

LINES = b"a line\n" * 1000


def control(node, text):
    with opened(node.path("cluster/control"), os.O_WRONLY) as fd:
        os.write(fd, text.encode())


def jobs(node):
    return node.read("cluster/control").decode().splitlines()


def part():
    return reader.status("t")[0]


four = (1, 2, 3, 4)
with Cluster("--set", "offsets.topic.num.partitions=1", nodes=four, listed=four) as cluster:
    control(cluster[1], "create t replication.factor=2 min.insync.replicas=1")
    first, second = (int(n) for n in cluster[1].status("t")[0]["replicas"].split(","))
    third, reader = (cluster[n] for n in four if n not in (first, second))
    reader.append("topics/t/0", LINES)
    cluster[second].kill()
    wait_until(lambda: part()["isr"] == str(first), 10, "it is known to be down")
    control(reader, f"reassign t 0 {second},{third.number}")
    wait_until(lambda: part()["isr"] == f"{third.number},{first}", 20, "the new one is in sync")
    wait_until(lambda: jobs(reader) == [f"reassign t 0 {second},{third.number} 0 of {len(LINES)}"],
               10, "it waits for the one that is down")
    cluster[second].start()
    cluster[second].wait_ready()
    wait_until(lambda: not jobs(reader), 20, "it has moved")
    assert_eq(f"{second},{third.number}", part()["replicas"])
    assert_eq(LINES, cluster[first].read("topics/t/0"))

    third.kill()
    wait_until(lambda: part()["isr"] == str(second), 10, "it is known to be down")
    control(reader, f"remove {third.number}")
    wait_until(lambda: part()["isr"].count(",") == 1, 20, "another one has a copy")
    assert str(third.number) not in part()["replicas"].split(",")
