#!/usr/bin/env python3
# flags: slow
# A replica that is removed and added again restores none of its earlier state after a kill.
from three import *

with Cluster() as cluster:
    one, two, three = cluster
    os.mkdir(one.path("topics/t"))
    for i in range(3):
        with opened(one.path("topics/t/0"), os.O_WRONLY | os.O_APPEND | os.O_DSYNC) as fd:
            os.write(fd, b"%d\n" % i)
    cluster.wait_in_sync("t")
    for count in (2, 3):
        one.append("topics/t/config", b"replication.factor=%d\n" % count)
        wait_until(lambda count=count: len(one.status("t")[0]["replicas"].split(",")) == count, 20)
        cluster.wait_in_sync("t", count)
    kill_together(*cluster)
    for node in cluster:
        node.start()
    for node in cluster:
        node.wait_ready()
    cluster.wait_in_sync("t")
    for node in cluster:
        wait_until(lambda node=node: "state" not in node.status("t")[0], 20, "t is online")
        assert_eq(b"0\n1\n2\n", node.read("topics/t/0"))
