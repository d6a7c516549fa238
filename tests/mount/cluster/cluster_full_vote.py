#!/usr/bin/env python3
# flags: slow
# A broker whose disk is completely full can still vote. When the controller crashes, the other two
# brokers elect a new one, and groups keep working.
from three import *

SETTINGS = ("offsets.topic.num.partitions=1", "disk.reserve.percent=0",
            "disk.reserve.bytes=8388608")
cluster = Cluster(*(word for setting in SETTINGS for word in ("--set", setting)))
one, two, three = cluster


def fill() -> None:
    with open(f"{three.data}/eaten", "wb", buffering=0) as f, contextlib.suppress(OSError):
        while True:
            f.write(bytes(4096))


allow_log("ENOSPC")
os.mkdir(three.data)
run("mount", "-t", "tmpfs", "-o", "size=16m", "none", three.data, cwd="/")
with cluster:
    os.mkdir(one.path("topics/t"))
    os.mkdir(one.path("groups/g"))
    one.append("groups/g/config", b"commit=manual\n")
    one.append("topics/t/0", b"one\n")
    one.append("groups/g/commit", b"t 0 0\n")
    cluster.wait_in_sync("t")
    assert_eq(b"id=1", one.read("cluster/controller").split()[0])
    fill()
    one.kill()
    two.append("groups/g/commit", b"t 0 1\n")
    assert two.read("cluster/controller").split()[0] in (b"id=2", b"id=3")
    os.unlink(f"{three.data}/eaten")
    one.start()
    one.wait_ready()
    for node in cluster:
        assert_eq(b"1", node.read("groups/g/offsets/t/0").split()[0])
run("umount", three.data, cwd="/")
