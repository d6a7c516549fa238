#!/usr/bin/env python3
# flags: slow
# A bucket mount of a cluster's S3 store only reads, makes no request for status files, serves the
# gateways, and reports an outage, corrupt objects and wrong settings.
import os
import signal
import subprocess

from buckets import as_options, s3_settings
from clients import Kafka
from s3_server import BUCKET, Proxy, S3Server
from t import CASE_DIR, TOPICFS, allow_log, assert_eq, assert_errno, opened, run, wait_until
from three import BucketMount, Cluster
from web import Web, refused

URL = f"s3://{BUCKET}/prod"
LINES = b"".join(b"line %d\n" % n for n in range(1000))
TOPICS = "a", "down", "broken"


def options(interval_ms, timeout_ms=1000):
    return as_options(f"remote.storage.endpoint={proxy.endpoint}",
                      f"request.timeout.ms={timeout_ms}",
                      f"remote.snapshot.interval.ms={interval_ms}")


def assert_startup_fails(text, url, *more, env=None):
    done = subprocess.run([TOPICFS, "mount", "--mount", f"{CASE_DIR}/never", "--bucket", url,
                           *options(20), *more], capture_output=True, text=True, timeout=30,
                          check=False, env=os.environ | (env or {}))
    assert done.returncode and text in done.stderr, done
    assert not os.path.exists(f"{CASE_DIR}/never")


def has_records(name, cnt):
    return os.path.exists(mount.path(f"topics/{name}")) and mount.status(name)[0]["end"] == str(cnt)


def check_outage():
    proxy.inject("GET", "outage", path="list-type")
    wait_until(lambda: proxy.is_down)
    assert_errno("EHOSTUNREACH", mount.read, "topics/down/0")
    wait_until(lambda: mount.snapshot()["state"] == "stale")
    assert_eq(1, mount.read("errors").count(b" s old: cannot list"))
    os.kill(mount.pid, signal.SIGKILL)
    assert_eq(len(LINES), os.stat(mount.path("topics/down/0")).st_size)
    cluster[1].append("topics/down/0", b"late\n")
    proxy.is_down = False
    wait_until(lambda: has_records("down", 1001))
    assert_eq(("following", LINES + b"late\n"),
              (mount.snapshot()["state"], mount.read("topics/down/0")))


def check_gateways():
    with Web(mount=mount.mnt) as web, Kafka(mount=mount.mnt) as kafka:
        got = web.get("topics/a/messages?partition=0&offset=7&max_messages=1").json
        assert_eq("line 7", got["messages"][0]["value"])
        refused(503, web.post("topics/a/messages", {"messages": [{"value": "x"}]}), "read-only")
        assert_eq(LINES, kafka.kcat("-C", "-e", "-t", "a", "-o", "beginning"))
        kafka.kcat("-P", "-t", "a", stdin=b"x\n", status=1)
        # After a fatal error, kcat exits with 0 unless it has also seen the delivery report.
        done = subprocess.run(["kcat", "-b", kafka.address, "-P", "-t", "a", "-X",
                               "enable.idempotence=true"], input=b"x\n", capture_output=True,
                              timeout=40, check=False)
        assert b"Fatal error: Broker: Cluster authorization failed" in done.stderr, done
        assert has_records("a", 1000)
        with subprocess.Popen(["timeout", "20", "kcat", "-b", kafka.address, "-G", "g", "a"],
                              stderr=subprocess.PIPE) as member:
            assert any(b"Group authorization failed" in line for line in member.stderr)
            member.terminate()


def check_corruption():
    # An upload that a sweep has overtaken leaves a second object.
    keys = [k for k in server.objects if "/broken/" in k and k.endswith(".data.zst")]
    for key in keys:
        server.objects[key] = server.objects[key][:100] + b"corrupt" + server.objects[key][107:]
    assert_errno("EIO", mount.read, "topics/broken/0")
    assert any(key.removeprefix("prod/").encode() in mount.read("errors") for key in keys)
    newest = max(k for k in server.objects if "/snapshots/" in k)
    wait_until(lambda: mount.snapshot()["snapshot"] == run(
        TOPICFS, "restore", "--from", URL, "--list", *options(20), cwd="/").split()[-1].decode())
    server.objects[f"{newest.rpartition('-')[0]}-{'f' * 16}.snapshot"] = b"corrupt"
    wait_until(lambda: b".snapshot: the object is corrupt" in mount.read("errors"))
    assert_eq(LINES, mount.read("topics/a/0"))


def check_request_counts():
    before = proxy.counts["GET"]
    with BucketMount("quiet", URL, *options(3600000)) as quiet:
        # Two for the first snapshot, the check of the store, and the first poll.
        wait_until(lambda: proxy.counts["GET"] == before + 4)
        run("ls", "-lR", quiet.path("topics"), cwd="/")
        for name in "topics/a/status", "topics/a/config", "cluster/partitions", "metrics":
            quiet.read(name)
        assert_eq(before + 4, proxy.counts["GET"])
        with opened(quiet.path("topics/a/0@500"), os.O_RDONLY) as fd:
            assert_eq(b"line 500\n", os.read(fd, 9))
        assert before + 4 < proxy.counts["GET"] <= before + 7
        proxy.inject("GET", "hold")
        reader = subprocess.Popen(["cat", quiet.path("topics/down/0")], stderr=subprocess.DEVNULL)
        wait_until(lambda: proxy.held)
    assert reader.wait(10), "a shutdown must not look like the end of the file"
    proxy.release()


allow_log("EHOSTUNREACH|EIO|EROFS|ENOTCONN|was killed by signal 9")
with S3Server() as server, Proxy(server.port) as proxy:
    assert_startup_fails("has no snapshot", URL)
    assert_startup_fails("does not exist", "s3://missing/prod")
    assert_startup_fails("s3://", "ftp://logs")
    assert_startup_fails("cannot list", URL, env={"AWS_SECRET_ACCESS_KEY": "wrong"})
    with Cluster(*as_options(*s3_settings(server.endpoint), "remote.snapshot.interval.ms=20",
                             "log.retention.check.interval.ms=50")) as cluster:
        for each in TOPICS:
            os.mkdir(cluster[1].path(f"topics/{each}"))
            cluster[1].append(f"topics/{each}/config",
                              b"remote.storage.enable=true\nremote.upload.interval.ms=1\n")
            cluster[1].append(f"topics/{each}/0", LINES)
        wait_until(lambda: any("/snapshots/" in key for key in list(server.objects)))
        assert_startup_fails("no snapshot that starts with x", URL, "--snapshot", "x")
        server.page = 2
        # The timeout also limits the restart of a killed mount.
        mount = BucketMount("bucket", URL, *options(20, 4000))
        with mount:
            wait_until(lambda: all(has_records(name, 1000) for name in TOPICS))
            assert_eq(*(sorted(node.read("topics/a/config").split())
                        for node in (cluster[1], mount)))
            assert_eq(cluster[1].read("topics/a/0.json"), mount.read("topics/a/0.json"))
            check_outage()
    server.page = 1000
    check_request_counts()
    with mount:
        check_gateways()
        check_corruption()
    assert_eq(["GET"], list(proxy.counts))
