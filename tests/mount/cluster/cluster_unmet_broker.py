#!/usr/bin/env python3
# A process does not know the version of a broker that has been down since the process started. It
# uses the formats that the metadata already requires of that broker, and no newer ones.
from t import assert_errno
from three import Cluster, Mount, release

NEEDS_9 = ("cluster/quotas", b"user=1001 groups=5\n")
NEEDS_10 = ("cluster/control", b"create t errors.deadletterqueue.group.enable=true\n")

with Cluster(nodes=(4, 5, 6), listed=(4, 5, 6)) as cluster:
    cluster[6].stop()
    with Mount("first", [cluster[4].port]) as mount:
        mount.append(*NEEDS_9)

cluster = Cluster()
cluster[3].install(release("fc7f0ee8"))
with cluster:
    cluster[3].append("cluster/quotas", b"user=1002 groups=5\n")
    cluster.converge()
    cluster[3].stop()
    with Mount("new", [cluster[1].port]) as mount:
        mount.append(*NEEDS_9)
        assert_errno("ENOTSUP", mount.append, *NEEDS_10)
    cluster[3].start()
    cluster[3].wait_ready()
    cluster.converge()
