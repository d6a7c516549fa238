#!/usr/bin/env python3
# flags: slow waits
# The disk fills up on the broker that is the controller, the group coordinator and a partition
# leader. Other brokers take over, so programs continue immediately on all mounts. Writes to a
# partition that only this broker hosts fail, and the error names its node ID. When disk space is
# available again, the broker catches up and leads again.
from three import *

PARTITIONS = 6
# The long lag time ensures that recovery does not depend on a lagging replica timing out.
SETTINGS = ("replica.lag.time.max.ms=300000", "offsets.topic.num.partitions=1",
            "disk.reserve.percent=0", "disk.reserve.bytes=8388608")
cluster = Cluster(*(word for setting in SETTINGS for word in ("--set", setting)))
one = cluster[1]


def fill(left: int) -> None:
    """Fills the disk until `left` bytes are free."""
    room = os.statvfs(one.data)
    with open(f"{one.data}/eaten", "wb") as f:
        os.posix_fallocate(f.fileno(), 0, room.f_bavail * room.f_frsize - left)


def leaders(name: str) -> list[str]:
    return [part["leader"] for part in one.status(name)]


def make_topic_of(name: str, config: bytes) -> None:
    os.mkdir(one.path(name))
    one.append(name + "/config", config)


allow_log("reserve")
os.mkdir(one.data)
run("mount", "-t", "tmpfs", "-o", "size=24m", "none", one.data, cwd="/")
with cluster:
    make_topic_of("topics/t", b"num.partitions=%d\n" % PARTITIONS)
    make_topic_of("topics/alone", b"num.partitions=3\nreplication.factor=1\n")
    make_topic_of("groups/g", b"commit=manual\n")
    one.append("groups/g/commit", b"t 0 0\n")
    cluster.wait_in_sync("t")
    before = leaders("t")
    assert_eq(["1"], leaders("__consumer_offsets"))
    alone = leaders("alone").index("1")

    fill(3 << 20)
    wait_until(lambda: b"\ntopicfs_disk_full 1\n" in one.read("metrics"), 10, "it is full")
    for node in cluster:
        for p in range(PARTITIONS):
            node.append(f"topics/t/{p}", b"%d\n" % node.number)
        assert_errno("ENOSPC", node.append, f"topics/alone/{alone}", b"x\n")
        assert b"reserve is reached on broker 1:" in node.read("errors")
    wait_until(lambda: "1" not in leaders("t") + leaders("__consumer_offsets"), 20, "others lead")
    for node in cluster:
        node.append("groups/g/commit", b"t 0 %d\n" % node.number)

    os.unlink(f"{one.data}/eaten")
    cluster.wait_in_sync("t")
    wait_until(lambda: leaders("t") == before, 20, "it leads again")
    for node in cluster:
        for p in range(PARTITIONS):
            assert_eq(b"1\n2\n3\n", node.read(f"topics/t/{p}"))
        assert_eq(b"3", node.read("groups/g/offsets/t/0").split()[0])
        node.append(f"topics/alone/{alone}", b"x\n")
run("umount", one.data, cwd="/")
