#!/usr/bin/env python3
# Another broker rejects a write that completes a line, and the writer's broker is reloaded before
# the write is repeated. The line still has its own beginning.
from three import *

with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"min.insync.replicas=3\n")
    cluster.wait_in_sync("t")
    leader = int(cluster[1].status("t")[0]["leader"])
    writer, third = (node for node in cluster if node.number != leader)
    with opened(writer.path("topics/t/0"), os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, b"first ")
        third.stop()
        wait_until(lambda: all(b"state=down" in node.read("cluster/brokers")
                               for node in (writer, cluster[leader])), 30, "a broker is down")
        assert_errno("EROFS", os.write, fd, b"line\nsecond ")
        third.start()
        third.wait_ready()
        cluster.wait_in_sync("t")
        writer.reload()
        cluster.wait_in_sync("t")
        for piece in b"line\nsecond ", b"line\n":
            os.write(fd, piece)
    assert_eq(b"first line\nsecond line\n", writer.read("topics/t/0"))
