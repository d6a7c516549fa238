#!/usr/bin/env python3
# flags: slow waits timeout=120
# delete-records works on any mount, for partitions with different leaders. It is in effect on that
# mount when the write returns, and soon after on every mount, also after a change of leader. It
# waits while a partition is offline.
from three import *

LINES = [b"%d\n" % i for i in range(10)]
PARTS = range(3)


def control(node, text):
    with opened(node.path("cluster/control"), os.O_WRONLY) as fd:
        os.write(fd, text)


def fields(node, name):
    return [int(part[name]) for part in node.status("t")]


def wait_deleted(cnt):
    """Waits until every mount shows the deletion."""
    for node in cluster:
        if node.process.poll() is None:
            wait_until(lambda node=node: fields(node, "start") == [cnt] * 3, 10, "they follow")
            for i in PARTS:
                assert_eq(b"".join(LINES[cnt:]), node.read(f"topics/t/{i}"))


with Cluster("--set", "request.timeout.ms=8000") as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"num.partitions=3\n")
    for i in PARTS:
        cluster[1].append(f"topics/t/{i}", b"".join(LINES))
    cluster.wait_in_sync("t")
    wait_until(lambda: sorted(fields(cluster[1], "leader")) == [1, 2, 3], 20, "each leads one")
    assert_errno("EINVAL", control, cluster[1], b"delete-records t 0 4\ndelete-records t 1 11\n")
    for node, cnt in zip(cluster, (2, 4, 6)):
        control(node, b"".join(b"delete-records t %d %d\n" % (i, cnt) for i in PARTS))
        assert_eq([cnt] * 3, fields(node, "start"))
        wait_deleted(cnt)

    cluster[3].kill()
    # The command waits while the partitions that broker 3 led are offline.
    control(cluster[2], b"".join(b"delete-records t %d 7\n" % i for i in PARTS))
    assert_eq([7] * 3, fields(cluster[2], "start"))
    wait_deleted(7)
    control(cluster[1], b"delete-records t 2 latest\n")
    assert_eq([7, 7, 10], fields(cluster[1], "start"))

    other = fields(cluster[1], "leader").index(2)
    cluster[2].kill()
    # Without a majority, the partition stays offline.
    assert_errno("EHOSTUNREACH", control, cluster[1], b"delete-records t %d 8\n" % other)
    assert_eq(7, fields(cluster[1], "start")[other])
