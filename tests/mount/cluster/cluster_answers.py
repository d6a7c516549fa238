#!/usr/bin/env python3
# flags: slow
# During a leader failover, a writer's acknowledgments report the true offsets of its records.
from three import *


def write_and_ask(node, line):
    with opened(node.path("topics/t/0"), os.O_RDWR | os.O_APPEND) as fd:
        os.write(fd, line + b"\n")
        return json.loads(os.read(fd, 1000))["offset"]


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    for _ in range(3):
        cluster[1].append("topics/t/0", b"old\n")
    cluster.wait_in_sync("t")
    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    rest = [node for node in cluster if node is not leader]
    leader.kill()
    writers = [Child(write_and_ask, node, b"from %d" % node.number) for node in rest]
    offsets = [writer.result(20) for writer in writers]
    lines = rest[0].read("topics/t/0").splitlines()
    assert_eq([b"from %d" % node.number for node in rest], [lines[offset] for offset in offsets])
