#!/usr/bin/env python3
# flags: slow timeout=120
# A coordinator without a replica also delivers new records while the object store is unreachable.
import os

from queues import Worker, ack, lag
from t import CASE_DIR, allow_log, wait_until
from three import Cluster

STORE = f"{CASE_DIR}/store"

allow_log("bucket|store|snapshot|upload|cannot read t 0")
os.mkdir(STORE)
with Cluster("--set", f"remote.storage.url=file://{STORE}",
             "--set", "log.retention.check.interval.ms=20") as cluster:
    os.mkdir(cluster[1].path("groups/q"))
    cluster[1].append("groups/q/config", b"mode=queue\ncommit=manual\n")
    cluster[1].append("cluster/control", b"create t replication.factor=1\n")
    owner = cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]
    home = cluster[owner.number % 3 + 1]
    owner.append("cluster/control", b"reassign t 0 %d\n" % home.number)
    wait_until(lambda: owner.status("t")[0]["replicas"] == str(home.number))
    home.append("topics/t/config", b"remote.storage.enable=true\nremote.upload.interval.ms=20\n"
                b"segment.bytes=1024\nlocal.retention.bytes=0\n")
    home.append("topics/t/0", b"old\n" + b"x" * 2000 + b"\n")
    wait_until(lambda: int(home.status("t")[0]["local_bytes"]) < 1024, 60, what="eviction")
    os.rename(STORE, STORE + ".away")
    home.append("topics/t/0", b"fresh\n")
    with Worker("q", mount=home.mnt) as worker:
        assert worker.is_readable(60000)
        ack("q", "accept", worker.take("fresh"), mount=home.mnt)
        assert int(lag("q", owner.mnt)[0]["AGE_MS"]) > 0
        os.rename(STORE + ".away", STORE)
        ack("q", "reject", worker.take("old"), mount=home.mnt)
    wait_until(lambda: b"remote.storage.enable=true" in owner.read("topics/q.dlq/config"))

    # After an election, the queue checks the records that it knows, which are all in the store.
    home.append("topics/t/0", b"x" * 2000 + b"\n")
    wait_until(lambda: int(home.status("t")[0]["local_bytes"]) < 1024, 60, what="eviction")
    home.stop()
    os.rename(STORE, STORE + ".away")
    home.start()
    home.wait_ready()
    home.append("topics/t/0", b"later\n")
    with Worker("q", mount=home.mnt) as worker:
        assert worker.is_readable(60000)
        ack("q", "accept", worker.take("later"), mount=home.mnt)
    os.rename(STORE + ".away", STORE)
