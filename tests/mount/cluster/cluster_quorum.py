#!/usr/bin/env python3
# flags: timeout=120
"""A write is acknowledged and visible while any one of three disks syncs nothing. With two such
disks, it is not committed."""
from gated import GATED, stopped_disk
from three import *


def sync_line(node, line):
    with opened(node.path("topics/t/0"), os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, line)
        os.fsync(fd)


def stopped(node):
    return stopped_disk(f"{node.data}/t-0")


# Without a journal, a sync waits at the gate of the partition's directory.
cluster = Cluster("--set", "journal.bytes=0", "--set", "replica.lag.time.max.ms=180000")
for member in cluster:
    member.argv[0] = GATED
with cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    lines = b"first\n"
    sync_line(cluster[1], lines)
    for slow in cluster:
        line = b"without %d\n" % slow.number
        lines += line
        with stopped(slow), Child(sync_line, cluster[1], line) as writer:
            writer.result(30)
            for node in cluster:
                assert_eq(lines, node.read("topics/t/0"))

    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    one, other = (node for node in cluster if node is not leader)
    with stopped(one), opened(leader.path("topics/t/0"), os.O_WRONLY | os.O_APPEND) as fd:
        with stopped(other):
            os.write(fd, b"waits\n")
            # The status waits for the commit for a second.
            assert_eq(str(lines.count(b"\n")), leader.status("t")[0]["hw"])
        os.fsync(fd)
    assert_eq(lines + b"waits\n", one.read("topics/t/0"))
