#!/usr/bin/env python3
# With max.deliveries, a delivery is counted, and the count is replicated, before the record is
# delivered. A member that reads several partitions still receives each record once.
from three import *

CNT = 30

with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"num.partitions=3\n")
    cluster[1].make_group("g")
    cluster[1].append("groups/g/config", b"max.deliveries=2\n")
    cluster.wait_in_sync("t")
    wanted = [b"%d\n" % i for i in range(CNT)]
    for i, line in enumerate(wanted):
        cluster[1].append(f"topics/t/{i % 3}", line)
    for node in cluster:
        with opened(node.path("groups/g/topics/t"), os.O_RDONLY) as fd:
            with Child(lambda fd=fd: [os.read(fd, 100) for _ in range(CNT)]) as reader:
                assert_eq(sorted(wanted), sorted(reader.result(20)), f"on mount {node.number}")
        node.append("groups/g/seek", b"t earliest\n")
    assert_eq(False, os.path.exists(cluster[1].path("topics/g.dlq")), "dead letters")
