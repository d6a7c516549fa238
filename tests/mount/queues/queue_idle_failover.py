#!/usr/bin/env python3
# flags: slow
# After a failover, a queue delivers the backlog of partitions that get no more appends. The new
# coordinator is only a follower of some that have a new leader. The topic "strict" is also left
# with fewer replicas than min.insync.replicas.
from queues import *
from three import *

PARTITIONS = 12
TOPICS = {"t": 2, "strict": 3}


def drain(name, mount, wanted):
    got = []
    with Worker("q", name, "records=100", mount.mnt) as worker:
        while len(got) < len(wanted):
            if not worker.is_readable(20000):
                fail(f"{name} has stalled: {lag('q', mount.mnt)}")
            for record in worker.read():
                got.append((record["partition"], record["offset"]))
                ack("q", "accept", record, mount=mount.mnt)
    assert_eq(wanted, sorted(got))


with Cluster("--set", "broker.session.timeout.ms=2000") as cluster, \
        Mount("m", [node.port for node in cluster]) as client:
    os.mkdir(client.path("groups/q"))
    client.append("groups/q/config", b"mode=queue\n")
    for name, min_insync in TOPICS.items():
        os.mkdir(client.path(f"topics/{name}"))
        client.append(f"topics/{name}/config",
                      b"num.partitions=%d\nmin.insync.replicas=%d\n" % (PARTITIONS, min_insync))
        cluster.converge()
        cluster.wait_in_sync(name)
        for p in range(PARTITIONS):
            client.append(f"topics/{name}/{p}", b"0\n")
        drain(name, client, [(p, 0) for p in range(PARTITIONS)])
        for p in range(PARTITIONS):
            client.append(f"topics/{name}/{p}", b"1\n2\n")
        cluster.converge(name)

    cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])].stop()
    for name in TOPICS:
        drain(name, client, [(p, offset) for p in range(PARTITIONS) for offset in (1, 2)])
