"""Tiered storage: reads from an S3 server that delays each request, and the broker's memory."""
import atexit
import contextlib
import functools
import glob
import os
import random
import shutil
import sys
import threading
import time

from rows_compress import logs_of, run_shell
from sides import Failed, Mount

sys.path.append(os.path.join(os.path.dirname(__file__), "..", "lib"))
from s3_server import BUCKET, KEY, SECRET, S3Server  # noqa: E402

LATENCY_S = 0.03
COPIES = 3
RANGES = int(os.environ.get("TIER_RANGES", "100000"))
PARTITIONS = 100
WAIT_S = 120


class SlowServer(S3Server):
    """Delays and counts the GETs of objects. It serves curl without a signature."""
    latency_s = gets = 0

    def rejection(self, request, body):
        return None

    def get(self, key, wanted):
        self.gets += 1
        threading.Event().wait(self.latency_s)
        return super().get(key, wanted) if wanted else (200, {}, self.objects[key])


def wait_for(condition, what):
    end = time.monotonic() + WAIT_S
    while not condition():
        if time.monotonic() > end:
            raise Failed(f"after {WAIT_S} s, {what}")
        time.sleep(0.005)


class Tiered:
    """A store, and the data directory of a broker that uses it."""

    def __init__(self, bench, name):
        self.bench, self.server, self.data = bench, SlowServer(), bench.sub(f"{name}-data")
        settings = (f"remote.storage.url=s3://{BUCKET}/b", "log.retention.check.interval.ms=100",
                    f"remote.storage.endpoint={self.server.endpoint}")
        argv = ["env", f"AWS_ACCESS_KEY_ID={KEY}", f"AWS_SECRET_ACCESS_KEY={SECRET}", "no_proxy=*",
                *bench.broker_argv(f"{name}-mnt", f"{name}-data"),
                *(word for setting in settings for word in ("--set", setting))]
        self.mount = Mount(argv, bench.sub(f"{name}-mnt"), bench.sub(f"{name}.log"))
        self.topic = os.path.join(self.mount.dir, "topics", "logs")
        os.makedirs(self.data)
        atexit.register(shutil.rmtree, self.data, ignore_errors=True)

    @contextlib.contextmanager
    def running(self):
        """Each run starts with an empty cache."""
        self.bench.mounts.append(self.mount)
        self.mount.start()
        try:
            yield
        finally:
            self.mount.stop()
            self.bench.mounts.remove(self.mount)

    def ranges(self):
        return sorted(key for key in list(self.server.objects) if key.endswith(".data.zst"))

    def partitions_at(self, end):
        name = f"-{end:020}-e"
        return len({os.path.dirname(key) for key in list(self.server.objects)
                    if name in key and key.endswith(".manifest")})

    def evict(self):
        run_shell("""cd "$1"; printf 'remote.storage.enable=true\\nsegment.bytes=1024\\n' >config
            echo local.retention.bytes=1 >config
            for p in [0-9]*; do printf '%01024d\\n' 0 >>"$p"; done""", self.topic)
        wait_for(lambda: not glob.glob(f"{self.data}/logs-*/{'0' * 20}.meta"), "nothing is evicted")

    def rss_mib(self):
        pid = self.mount.proc.pid
        with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as children:
            pid = children.read().split()[0]
        with open(f"/proc/{pid}/statm", encoding="ascii") as statm:
            return int(statm.read().split()[1]) * os.sysconf("SC_PAGE_SIZE") / (1 << 20)


@functools.cache
def history(bench):
    t = Tiered(bench, "tier")
    with t.running():
        run_shell('mkdir "$1"; for _ in $(seq "$3"); do cat "$2"; done >"$1/0"', t.topic,
                  logs_of(bench), str(COPIES))
        t.evict()
    t.server.latency_s = LATENCY_S
    return t


def timed(bench, script, *args):
    begin = time.monotonic()
    run_shell(script, *args)
    return {"bytes": COPIES * os.path.getsize(logs_of(bench)), "seconds": time.monotonic() - begin}


def by_curl(bench):
    t = history(bench)
    return timed(bench, 'curl -sf --noproxy "*" "$@" | zstdcat >/dev/null',
                 *(f"{t.server.endpoint}/{BUCKET}/{key}" for key in t.ranges()))


def by_cat(bench):
    t = history(bench)
    with t.running():
        before = t.rss_mib()
        return timed(bench, 'cat "$1/0" >/dev/null', t.topic) | {"rss": t.rss_mib() - before}


@functools.cache
def many_ranges(bench):
    """Each round of appends becomes one range in each partition."""
    t = Tiered(bench, "ranges")
    with t.running():
        run_shell("""mkdir "$1"; printf 'num.partitions=%s\\nremote.storage.enable=true
remote.upload.interval.ms=1\\n' "$2" >"$1/config" """, t.topic, str(PARTITIONS))
        for end in range(1, RANGES // PARTITIONS + 1):
            run_shell('cd "$1"; for p in [0-9]*; do echo a record >>"$p"; done', t.topic)
            wait_for(lambda end=end: t.partitions_at(end) == PARTITIONS, "uploads are missing")
        t.evict()
    return t


def first_record(bench):
    t, most = many_ranges(bench), 0
    with t.running():
        offsets = (random.randrange(RANGES // PARTITIONS) for _ in range(5))
        for number, at in enumerate((*offsets, "2020-01-01T00:00:00Z")):
            before = t.server.gets
            with open(f"{t.topic}/{number}@{at}", "rb", buffering=0) as f:
                f.read(9)
            most = max(most, t.server.gets - before)
    return {"requests": most}


def memory(bench):
    t = many_ranges(bench)
    with t.running():
        before = t.rss_mib()
        run_shell('cat "$1"/[0-9]* >/dev/null', t.topic)
        return {"rss": t.rss_mib() - before}


def rows(bench, Row, Metric):
    def arm(function):
        return functools.partial(function, bench)

    return [
        Row("tier-read", "tier", {"curl": arm(by_curl), "topicfs": arm(by_cat)}, [
            Metric("cold cat, 30 ms per request", "bytes", "MB/s", under="curl", least=0.7),
            Metric("memory for that read, MiB", "rss", "", under=None, limit=32)], rounds=3),
        Row("tier-first", "tier", {"topicfs": arm(first_record)}, [
            Metric("requests for a first cold record", "requests", "", under=None, limit=3)],
            rounds=1),
        Row("tier-memory", "tier", {"topicfs": arm(memory)}, [
            Metric(f"memory after reading {RANGES:,} ranges, MiB", "rss", "", under=None,
                   limit=32)], rounds=1)]
