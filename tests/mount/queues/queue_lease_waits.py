#!/usr/bin/env python3
# flags: slow waits
# A lease does not run while its delivery waits for a paused replica, so the worker can use it, and
# the wait does not count as a delivery.
import os
import signal

from queues import Worker, ack
from t import assert_eq
from three import Cluster

# The delivery waits until the paused broker has left the in-sync replicas. That takes longer than
# the lease.
with Cluster("--set", "broker.session.timeout.ms=4000") as cluster:
    os.mkdir(cluster[1].path("groups/q"))
    cluster[1].append("groups/q/config", b"mode=queue\nmax.deliveries=5\nredelivery.backoff.ms=0\n")
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("__consumer_offsets")
    cluster[1].append("topics/t/0", b"job\n")
    cluster.wait_in_sync("t")
    owner = cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]
    paused = cluster[owner.number % 3 + 1].pid
    with Worker("q", request="lease.ms=2500", mount=owner.mnt) as worker:
        os.kill(paused, signal.SIGSTOP)
        try:
            record = worker.take("job")
            assert_eq(1, record["deliveries"])
            ack("q", "accept", record, mount=owner.mnt)
        finally:
            os.kill(paused, signal.SIGCONT)
