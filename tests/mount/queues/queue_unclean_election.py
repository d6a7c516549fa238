#!/usr/bin/env python3
# flags: slow
# After the election of an out-of-sync replica, a queue forgets its acknowledgments of the lost
# records, and delivers the new records at those offsets. A resumed member forgets its position.
# Each open file reports the loss at its next fsync.
from queues import *
from three import *

# The offsets of 0 to 7 that each queue accepts. The log keeps 0 to 3.
ACCEPTED = {"gaps": (0, 2, 5, 7), "above": (0, 1, 2, 3, 4, 6), "all": range(8)}
NEW = [f"new {offset}" for offset in range(4, 10)]


def is_elected():
    with contextlib.suppress(OSError):
        third.append("cluster/control", b"elect t\n")
    return third.status("t")[0]["leader"] == str(behind.number)


with Cluster("--set", "broker.session.timeout.ms=2000") as cluster:
    cluster[1].append("cluster/control", b"create t replication.factor=2 min.insync.replicas=1\n")
    cluster.wait_in_sync("t", 2)
    ahead, behind = (cluster[int(n)] for n in cluster[1].status("t")[0]["replicas"].split(","))
    (third,) = set(cluster) - {ahead, behind}
    for name in ACCEPTED:
        third.make_group(name)
        third.append(f"groups/{name}/config", b"mode=queue\n")
    third.append("topics/t/0", b"0\n1\n2\n3\n")
    cluster.wait_in_sync("__consumer_offsets")
    behind.stop()
    third.append("topics/t/0", b"4\n5\n6\n7\n")
    for name, offsets in ACCEPTED.items():
        with Worker(name, request="records=8", mount=third.mnt) as w:
            leased = w.read()
        for offset in offsets:
            ack(name, "accept", leased[offset], mount=third.mnt)
        for offset in set(range(4)) - set(offsets):
            ack(name, "release", leased[offset], "delay.ms=0", mount=third.mnt)
    third.make_group("plain")
    stream = os.open(third.path("groups/plain/topics/t"), os.O_RDONLY)
    assert_eq(8, os.read(stream, 4096).count(b"\n"))

    ahead.kill()
    behind.start()
    behind.wait_ready()
    wait_until(is_elected, 30)
    cluster.wait_in_sync("__consumer_offsets", 2)
    behind.append("topics/t/0", "".join(line + "\n" for line in NEW).encode())
    for name, offsets in ACCEPTED.items():
        wanted = [str(offset) for offset in range(4) if offset not in offsets] + NEW
        with Worker(name, request="records=20", mount=third.mnt) as w:
            got = []
            while NEW[-1] not in got:
                got += [record["value"] for record in w.read()]
        assert_eq(wanted, got, name)
    for fd in [os.open(third.path(f"topics/t/{name}"), os.O_WRONLY | os.O_APPEND)
               for name in ("0", "all")]:
        assert_errno("EIO", os.fsync, fd)
        os.fsync(fd)
        os.close(fd)
    assert b"partition 0 may lack writes since the last successful fsync" in third.read("errors")
    third.reload()
    assert_eq(b"0\n", os.read(stream, 2))
