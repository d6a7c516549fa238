#!/usr/bin/env python3
# flags: slow waits
"""`status`, the metrics, the HTTP API and ListOffsets report both tiers, without a request to the
store (rule 13). They also show an outage (rule 12), and borrowed objects (rule 9)."""
import pathlib
import shutil

from clients import *
from openmetrics import read_metrics
from t import *
from web import Web

STORE = f"{CASE_DIR}/store"
OPTIONS = ("--set", f"remote.storage.url=file://{STORE}",
           "--set", "log.retention.check.interval.ms=20",
           "--set", "remote.snapshot.interval.ms=20")
LINE = b"%099d\n" % 7
FIELDS = ("local_bytes", "remote_bytes", "upload_lag_bytes")


def status(name="orders"):
    return dict(word.split("=") for word in read(f"{name}/status").decode().split())


def metric(name):
    return read_metrics(MNT)[0][f"topicfs_{name}"]


def list_offset(kafka, when):
    """ListOffsets version 9."""
    body = b"\0" + struct.pack(">ib", -1, 0) + b"\2\7orders\2" + struct.pack(">iiq", 0, -1, when)
    error, _, offset = struct.unpack_from(">hqq", kafka.ask(2, 9, body + b"\0\0\0"), 18)
    assert_eq(0, error)
    return offset


def both_tiers_are_reported():
    make_topic("plain", 1, "hot.keys=a remote_bytes=1")
    make_topic("orders", 1, "remote.storage.enable=true", "segment.bytes=1024",
               "local.retention.bytes=0")
    append("orders/0", LINE * 20)
    wait_until(lambda: int(status()["local_bytes"]) < 1024, what="eviction")
    configure("orders", "local.retention.bytes=-1")
    append("orders/0", LINE * 3)
    now = {name: int(status()[name]) for name in FIELDS}
    # An upload that a sweep has overtaken leaves an unused object.
    remote = max(path.stat().st_size for path in pathlib.Path(STORE).glob("*/topics/**/*.zst"))
    assert_eq({"local_bytes": metric('topic_retained_bytes{topic="orders"}'),
               "remote_bytes": remote, "upload_lag_bytes": 300}, now)
    assert 300 <= now["local_bytes"] < 1024 and "borrowed" not in status()
    assert b"local_bytes" not in read("plain/status")
    assert_eq([remote, 300, 3600], [metric(f'topic_{name}{{topic="orders"}}') for name in (
        "remote_bytes", "upload_lag_bytes", "upload_interval_seconds")])
    assert metric('remote_transferred_bytes_total{kind="put"}') >= remote
    assert metric('remote_requests_total{kind="put"}') >= 2
    with Web() as web, Kafka() as kafka:
        orders, plain = web.get("topics").json["topics"]
        for found in (orders, web.get("topics/orders").json["partitions"][0]):
            assert_eq(now, {name: found[name] for name in FIELDS})
        assert "remote_bytes" not in plain
        assert_eq([0, 20, 19], [list_offset(kafka, when) for when in (-2, -4, -5)])


def an_outage_is_reported():
    wait_until(lambda: metric("remote_snapshot_timestamp_seconds") >= STARTED, what="a snapshot")
    faults = ("remote_unavailable", "remote_snapshots_failing")
    assert not any(map(metric, faults))
    os.rename(STORE, STORE + ".away")
    configure("orders", "remote.upload.interval.ms=20")
    wait_until(lambda: all(map(metric, faults)), what="the outage")
    wait_until(lambda: metric('topic_upload_lag_seconds{topic="orders"}'), what="the lag")
    assert_eq("300", status()["upload_lag_bytes"])
    assert sum(metric(f'remote_failures_total{{kind="{kind}"}}') for kind in ("get", "list", "put"))
    os.rename(STORE + ".away", STORE)
    wait_until(lambda: status()["upload_lag_bytes"] == "0" and not any(map(metric, faults)),
               what="the end of the outage")
    assert_eq(0, metric('topic_upload_lag_seconds{topic="orders"}'))


def an_old_copy_reports_its_suspension(broker):
    broker.stop()
    shutil.copytree(DATA, DATA + ".old")
    broker.start()
    make_topic("created-later")
    wait_until(lambda: any(b"created-later" in path.read_bytes() for path in
                           pathlib.Path(STORE).glob("snapshots/*/*.snapshot")), what="a snapshot")
    assert_eq(0, metric("remote_suspended"))
    broker.stop()
    shutil.rmtree(DATA)
    os.rename(DATA + ".old", DATA)
    allow_log("uploads and deletions are suspended")
    broker.start()
    wait_until(lambda: metric("remote_suspended"), what="the suspension")


def a_restored_topic_reports_borrowed_objects(broker):
    broker.stop()
    shutil.rmtree(DATA)
    run(TOPICFS, "restore", "--from", f"file://{STORE}", "--data", DATA, cwd=CASE_DIR)
    broker.start()
    make_topic("new", 1, "remote.storage.enable=true", "remote.upload.interval.ms=20")
    for name in ("orders", "new"):
        append(f"{name}/0", LINE)
        wait_until(lambda name=name: status(name)["upload_lag_bytes"] == "0", what="an upload")
    assert_eq(("23", None), (status()["borrowed"], status("new").get("borrowed")))
    with Web() as web:
        assert_eq(23, web.get("topics/orders").json["partitions"][0]["borrowed"])
    append("../cluster/control", b"delete-records orders 0 23\n")
    assert "borrowed" not in status()


STARTED = int(time.time()) - 1
os.mkdir(STORE)
with Broker(*OPTIONS) as running:
    both_tiers_are_reported()
    an_outage_is_reported()
    an_old_copy_reports_its_suspension(running)
    a_restored_topic_reports_borrowed_objects(running)
