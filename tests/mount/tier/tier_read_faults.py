#!/usr/bin/env python3
# flags: slow
# A client-only mount without a store reads cold records through a replica. Status files make no
# request, hot partitions do not wait for a slow store, and an outage is EHOSTUNREACH.
import glob
import os

from buckets import as_options, s3_settings
from clients import Kafka
from kafka_wire import Connection, Fetcher
from s3_server import Proxy, S3Server
from t import Child, allow_log, assert_eq, assert_errno, wait_until
from three import Cluster, Mount

LINES = b"".join(b"line %d\n" % n * 20 for n in range(1000))


def make_cold(name):
    os.mkdir(cluster[1].path(f"topics/{name}"))
    cluster[1].append(f"topics/{name}/config", b"segment.bytes=1024\nremote.storage.enable=true\n"
                      b"local.retention.bytes=1\n")
    cluster[1].append(f"topics/{name}/0", LINES)
    cluster[1].append(f"topics/{name}/0", b"last\n")
    wait_until(lambda: not any(glob.glob(f"{n.data}/{name}-0/{'0' * 20}.*") for n in cluster), 20)
    cluster.converge(name)


def check_hot_fetch(node, name):
    held_cnt = len(proxy.held)
    proxy.inject("GET", "hold", path=f"/{name}/.*data.zst")
    with Kafka(mount=node.mnt) as kafka:
        fetcher = Fetcher(Connection(kafka.port))
        end = int(node.status("hot")[0]["end"])
        fetcher.send({(name.encode(), 0): 0, (b"hot", 0): end}, wait_ms=30000)
        wait_until(lambda: len(proxy.held) > held_cnt)
        node.append("topics/hot/0", b"news\n")
        got = fetcher.receive()
        assert_eq(([b"news"], [], 0), (got[b"hot", 0].values, got[name.encode(), 0].values,
                                       got[name.encode(), 0].error))
        fetcher.send({(b"hot", 0): end + 1}, wait_ms=30000)
        proxy.release()
        assert_eq(b"line 0", fetcher.receive()[name.encode(), 0].values[0])


allow_log("EHOSTUNREACH|failed:")
with S3Server() as server, Proxy(server.port) as proxy, Cluster(*as_options(
        *s3_settings(proxy.endpoint), "log.retention.check.interval.ms=50",
        "request.timeout.ms=3000")) as cluster:
    os.mkdir(cluster[1].path("topics/hot"))
    for each in "a", "b", "c", "down":
        make_cold(each)
    ports = [int(word.rpartition(":")[2]) for word in cluster.list.split(",")]
    with Mount("far", ports) as far:
        proxy.inject("GET", "hold", path="/down/.*data.zst")
        for each in far, *cluster:
            assert_eq("0", each.status("down")[0]["start"])
            assert_eq(len(LINES) + 5, os.stat(each.path("topics/down/0")).st_size)
        assert_eq([], proxy.held, "downloads for status files")
        proxy.faults.clear()

        assert_eq(LINES + b"last\n", far.read("topics/a/0"))
        assert_eq(cluster[2].read("topics/a/0@7...json"), far.read("topics/a/0@7...json"))
        check_hot_fetch(cluster[1], "b")
        check_hot_fetch(far, "c")

        proxy.is_down = True
        with Child(assert_errno, "EHOSTUNREACH", cluster[1].read, "topics/down/0") as near:
            assert_errno("EHOSTUNREACH", far.read, "topics/down/0")
            near.result()
        assert b"cannot read from the bucket" in far.read("errors")
        assert "state" not in far.status("down")[0], "the partition must not become stale"
        proxy.is_down = False

        def has_recovered():
            try:
                return far.read("topics/down/0") == LINES + b"last\n"
            except OSError:
                return False

        wait_until(has_recovered)
