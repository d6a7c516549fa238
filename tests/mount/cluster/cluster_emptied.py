#!/usr/bin/env python3
# flags: slow
# A broker that lost its disk rejoins the ISR even if all records of the partition were deleted, so
# appends continue when another broker crashes.
from three import *

with Cluster() as cluster:
    one, two, three = cluster
    os.mkdir(one.path("topics/t"))
    two.append("topics/t/0", b"one\ntwo\nthree\n")
    cluster.wait_in_sync("t")
    one.append("cluster/control", b"delete-records t 0 latest\n")
    three.kill()
    three.wipe()
    three.start()
    three.wait_ready()
    cluster.wait_in_sync("t")
    two.kill()
    one.append("topics/t/0", b"four\n")
    for node in (one, three):
        assert_eq(b"four\n", node.read("topics/t/0"))
        assert_eq(b"four\n", node.read("topics/t/0@3.."))
