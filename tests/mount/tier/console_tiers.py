#!/usr/bin/env python3
# flags: slow timeout=120
# The console shows the size of both tiers and the upload lag, and reports an outage of the store.
# Every mount of a cluster has the same figures, with or without a replica.
from browser import Browser
from openmetrics import read_metrics
from three import *
from web import Web

STORE = f"{CASE_DIR}/store"


def tiers(node):
    return [(int(part["local_bytes"]), int(part["remote_bytes"]), int(part["upload_lag_bytes"]))
            for part in node.status("orders")]


os.mkdir(STORE)
with (Cluster("--set", f"remote.storage.url=file://{STORE}", "--set", "request.timeout.ms=2000",
              "--set", "log.retention.check.interval.ms=20") as cluster,
      Mount("client", [node.port for node in cluster],
            "--set", f"remote.storage.url=file://{STORE}") as client):
    client.append("cluster/control", b"create orders num.partitions=2 replication.factor=1 "
                  b"remote.storage.enable=true segment.bytes=1024 local.retention.bytes=0\n")
    client.append("topics/orders/0", b"%099d\n" % 7 * 20)
    wait_until(lambda: tiers(client)[0][0] < 1024 and tiers(client)[0][1], what="eviction")
    client.append("topics/orders/config", b"local.retention.bytes=-1\n")
    cluster.converge("orders")
    client.append("topics/orders/0", b"%099d\n" % 7 * 3)
    leader = cluster[int(client.status("orders")[0]["leader"])]
    expected = tiers(leader)[0]
    assert_eq(300, expected[2])
    for each in (*cluster, client):
        wait_until(lambda each=each: tiers(each) == [expected, (0, 0, 0)], what="the same figures")
    assert_eq(300, sum(read_metrics(node.mnt)[0]['topicfs_topic_upload_lag_bytes{topic="orders"}']
                       for node in cluster))
    with Web(mount=leader.mnt) as web, Browser(web.port) as page:
        page.go("#/topics/orders/partitions")
        page.see(f"Object store\n{expected[1]} B")
        page.see("Upload lag\n300 B")
        page.see(f"\t{expected[0]} B\t{expected[1]} B\t300 B")
        page.go("#/topics/orders?start=earliest&find=7")
        page.see("23 records found in 23 scanned")
        page.go("#/topics/orders?find=7")
        page.see("23 records found in 23 scanned")
        os.rename(STORE, STORE + ".away")
        client.append("topics/orders/config", b"remote.upload.interval.ms=20\n")
        client.append("cluster/control", b"create local remote.storage.enable=false\n")
        page.go("#/")
        page.see("Upload lag\n300 B")
        page.see("1 of 2 topics, 300 B to upload")
        page.see("local\tThe topic has opted out.")
        page.see_health(leader.mnt)
