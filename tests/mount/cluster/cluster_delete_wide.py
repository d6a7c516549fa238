#!/usr/bin/env python3
# flags: slow
"""A topic is created again, and a broker is killed, while its directories are being deleted."""
from three import *

CNT = 400
USED = (0, CNT // 2, CNT - 1)


def create(line):
    one.append("cluster/control", b"create t num.partitions=%d\n" % CNT)
    for number in USED:
        one.append(f"topics/t/{number}", line)


with Cluster("--set", "trash.retention.ms=0") as cluster:
    one = cluster[1]
    create(b"old\n")
    for node in cluster:
        wait_until(lambda n=node: os.path.exists(n.path("topics/t")))
        assert_eq(CNT, len(node.status("t")))
    os.rmdir(one.path("topics/t"))
    cluster[3].kill()
    create(b"new\n")
    cluster[3].start()
    cluster[3].wait_ready()
    cluster.wait_in_sync("t")
    for node in cluster:
        assert_eq([b"new\n"] * len(USED), [node.read(f"topics/t/{number}") for number in USED])
    os.rmdir(one.path("topics/t"))
    wait_until(lambda: not any(name.startswith("t-") for node in cluster
                               for name in os.listdir(node.data)), 60, "all directories are gone")
