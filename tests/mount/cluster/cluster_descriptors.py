#!/usr/bin/env python3
# flags: slow timeout=120
# Brokers with far fewer descriptors than written partitions accept every append, and a killed one
# recovers all of its logs.
import concurrent.futures
import os

from t import allow_log, assert_eq
from three import Cluster

PARTS = 600


def write(part):
    cluster[part % 3 + 1].append(f"topics/t/{part}", b"%d\n" % part)


allow_log("is down|ending the session|relays its|watermarks: cannot be written: EMFILE")
cluster = Cluster()
for node in cluster:
    node.argv[:0] = ["sh", "-c", 'ulimit -n 300; exec "$@"', "sh"]
with cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"num.partitions=%d\n" % PARTS)
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(write, range(PARTS)))
    cluster[3].kill()
    cluster[3].start()
    cluster[3].wait_ready()
    cluster.wait_in_sync("t")
    assert "cannot be opened" not in cluster[3].said(), cluster[3].said()[-500:]
    for number in range(PARTS):
        assert_eq(b"%d\n" % number, cluster[3].read(f"topics/t/{number}"))
