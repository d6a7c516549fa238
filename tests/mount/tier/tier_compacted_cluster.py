#!/usr/bin/env python3
# flags: slow timeout=120
"""A compacted partition loses its only in-sync replica. The new leader downloads the records that
it lacks, and its follower copies them (rule 10)."""
from three import *

STORE = f"{CASE_DIR}/store"


def put_records(node, **values):
    for key, value in values.items():
        node.append("topics/keys/0.json", json.dumps({"key": key, "value": value}).encode() + b"\n")


def state(node):
    end = node.status("keys")[0]["end"]
    found = map(json.loads, node.read(f"topics/keys/0@0..{end}.json").splitlines())
    return {k: v for k, v in {r["key"]: r["value"] for r in found}.items() if v is not None}


os.mkdir(STORE)
with Cluster("--set", f"remote.storage.url=file://{STORE}",
             "--set", "log.retention.check.interval.ms=20",
             "--set", "log.cleaner.backoff.ms=20") as cluster:
    cluster[1].append("cluster/control",
                      b"create keys replication.factor=2 min.insync.replicas=1 segment.bytes=1024 "
                      b"cleanup.policy=compact min.cleanable.dirty.ratio=0 "
                      b"remote.storage.enable=true remote.upload.interval.ms=20\n")
    cluster.wait_in_sync("keys", 2)
    leader, behind = (cluster[int(n)] for n in cluster[1].status("keys")[0]["replicas"].split(","))
    put_records(leader, gone="old", kept="first")
    behind.stop()
    cluster.wait_in_sync("keys", 1)
    for i in range(30):
        put_records(leader, busy=f"{i:0300}")
    put_records(leader, gone=None, busy="last")
    wait_until(lambda: leader.status("keys")[0]["upload_lag_bytes"] == "0", what="the uploads")
    leader.stop()
    leader.wipe()
    behind.start()
    leader.start()
    for each in (behind, leader):
        each.wait_ready()
    wait_until(lambda: behind.status("keys")[0]["leader"] == "0", what="the partition is offline")
    behind.append("cluster/control", b"elect keys\n")
    wait_until(lambda: behind.status("keys")[0]["end"] == "34", 20, "the download")
    put_records(behind, new="after")
    cluster.wait_in_sync("keys", 2)

    # Both replicas have the records on their own disks.
    os.rename(STORE, STORE + ".away")
    for each in cluster:
        assert_eq({"kept": "first", "busy": "last", "new": "after"}, state(each))
