#!/usr/bin/env python3
# flags: slow waits timeout=120
# `health` names the cause while the object store denies requests, and reports lost objects.
import glob

from buckets import *
from health import await_clear, await_problem
from three import BucketMount


def deny(is_denied, only=None):
    proxy.rule = lambda method, path: (
        error(403, "AccessDenied") if only in (None, method) and is_denied(path.split("?")[0])
        else None)


def repair_store():
    append("../cluster/control", b"repair-store\n")


allow_log("EHOSTUNREACH|EIO|EACCES")
with S3Server() as server, Proxy(server.port) as proxy, Broker(*as_options(
        *s3_settings(proxy.endpoint), "log.retention.check.interval.ms=50",
        "remote.snapshot.interval.ms=20")) as broker:
    make_topic("t", 1, "segment.bytes=1024", "remote.storage.enable=true", "local.retention.ms=1",
               "remote.upload.interval.ms=10")
    append("t/0", b"record\n" * 1000)
    wait_until(lambda: not glob.glob(f"{DATA}/t-0/{'0' * 20}.*"), 30, "eviction")
    wait_until(lambda: any(key.endswith(".snapshot") for key in server.objects.copy()), 30)

    with BucketMount("bucket", f"s3://{BUCKET}/prod", *as_options(
            f"remote.storage.endpoint={proxy.endpoint}", "remote.snapshot.interval.ms=20")) as m:
        assert_eq(b"", m.read("health"))
        deny(lambda path: ".snapshot" in path, "GET")
        make_topic("unseen")
        await_problem("bucket-mount-stale", "mount", "s3:GetObject", m.mnt)
        deny(lambda path: True)
        append("t/0", b"later\n")
        make_topic("changed")
        await_problem("store-unavailable", "brokers/1", "access denied for s3:")
        await_problem("snapshots-failing", "brokers/1", "access denied for s3:")
        await_problem("upload-lag", "topics/t")
        await_problem("bucket-mount-stale", "mount", "s3:ListBucket", m.mnt)
        proxy.rule = None
        await_clear("store-unavailable")
        await_clear("snapshots-failing")
        await_clear("upload-lag")
        await_clear("bucket-mount-stale", mount=m.mnt)

    deny(lambda path: ".data.zst" in path)
    repair_store()
    await_problem("store-repair-pending", "brokers/1")
    proxy.rule = None
    await_clear("store-repair-pending")

    lost = {key: server.objects.pop(key) for key in server.objects.copy()
            if key.endswith(".data.zst")}
    assert_errno("EIO", read, "t/0")
    await_problem("store-reads-failing", "brokers/1")
    await_problem("store-lost-records", "topics/t")
    server.objects.update(lost)
    repair_store()
    await_clear("store-lost-records")
    broker.restart()
    await_clear("store-reads-failing")
