"""Tiered storage: cold reads, append latency, idle requests, replacing a broker, and memory."""
import atexit
import concurrent.futures
import contextlib
import functools
import glob
import os
import random
import shutil
import statistics
import tempfile
import threading
import time

from rows_cluster import Cluster
from rows_compress import logs_of, run_shell
from sides import Failed, Mount  # this import also makes tests/lib importable
from s3_server import BUCKET, KEY, SECRET, S3Server

LATENCY_S = 0.03
COPIES = 3
BACKLOGS = 8
RANGES = int(os.environ.get("TIER_RANGES", "100000"))
PARTITIONS = 100
WAIT_S = 120


class SlowServer(S3Server):
    """Delays the GETs of objects. It serves curl without a signature."""
    latency_s = 0

    def rejection(self, request, body):
        """A real store has its own machine, so this thread yields to every other one."""
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))

    def get(self, key, wanted):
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

    def __init__(self, bench, name, *settings):
        """The settings may replace the S3 server with another store."""
        self.bench, self.server, self.data = bench, SlowServer(), bench.sub(f"{name}-data")
        settings = (f"remote.storage.url=s3://{BUCKET}/b", "log.retention.check.interval.ms=100",
                    f"remote.storage.endpoint={self.server.endpoint}", *settings)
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
        """Leaves out the duplicates that failed uploads have left."""
        keys = (key for key in list(self.server.objects) if key.endswith(".data.zst"))
        return sorted({os.path.basename(key)[:20]: key for key in keys}.values())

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
    """Each round of appends becomes one range in each partition. The store is a directory in
    memory, because the S3 server would take half an hour."""
    store = tempfile.mkdtemp(dir="/dev/shm")
    atexit.register(shutil.rmtree, store, ignore_errors=True)
    t = Tiered(bench, "ranges", f"remote.storage.url=file://{store}",
               "remote.snapshot.interval.ms=1000", "remote.snapshot.retention.ms=0")
    with t.running():
        run_shell("""mkdir "$1"; printf 'num.partitions=%s\\nremote.storage.enable=true
remote.upload.interval.ms=1\\n' "$2" >"$1/config" """, t.topic, str(PARTITIONS))
        for _ in range(RANGES // PARTITIONS):
            run_shell('cd "$1"; for p in [0-9]*; do echo a record >>"$p"; done', t.topic)
            wait_for(lambda: is_uploaded(t.topic), "uploads are missing")
        t.evict()
    # No sweep may add requests to those that are counted.
    t.mount.argv += ["--set", "remote.snapshot.retention.ms=86400000"]
    return t


def first_record(bench):
    t, most = many_ranges(bench), 0
    with t.running():
        offsets = (random.randrange(RANGES // PARTITIONS) for _ in range(5))
        for number, at in enumerate((*offsets, "2020-01-01T00:00:00Z")):
            before = request_cnt(t.mount, '{kind="get"}')
            with open(f"{t.topic}/{number}@{at}", "rb", buffering=0) as f:
                f.read(9)
            most = max(most, request_cnt(t.mount, '{kind="get"}') - before)
    return {"requests": most}


def memory(bench):
    """Reads every 50th range, which loads every manifest."""
    t = many_ranges(bench)
    with t.running():
        before = t.rss_mib()
        for number in range(PARTITIONS):
            for offset in range(0, RANGES // PARTITIONS, 50):
                with open(f"{t.topic}/{number}@{offset}", "rb", buffering=0) as f:
                    f.read(9)
        return {"rss": t.rss_mib() - before}


def append_latency(bench, is_busy, is_shared=False):
    """Appends to another topic at a fixed rate, with or without uploads and cold reads. With
    is_shared, an unrelated program uses a core instead."""
    t = history(bench)
    top = os.path.dirname(t.topic)
    backlog = [f"{top}/backlog{i}" for i in range(BACKLOGS)]
    with t.running(), concurrent.futures.ThreadPoolExecutor(2) as pool:
        run_shell('logs=$1; shift; for t; do mkdir "$t"; cat "$logs" >"$t/0"; sync "$t/0"; done',
                  logs_of(bench), *backlog)
        run_shell('mkdir "$1"', f"{top}/hot")
        appends = pool.submit(bench.client, "append", "--path", f"{top}/hot/{{}}", "--writers", 8,
                              "--rate", 5000, "--seconds", 2.2)

        def upload():
            for topic in backlog:
                run_shell('echo remote.storage.enable=true >"$1/config"', topic)
                wait_for(lambda topic=topic: appends.done() or is_uploaded(topic), "no upload")
            if not appends.done():
                raise Failed("the uploads ended before the appends")

        uploads = pool.submit(upload if is_busy else int)
        while is_busy and not appends.done():
            run_shell('cat "$1/0" >/dev/null', t.topic)
        while is_shared and not appends.done():
            run_shell('zstd -qc "$1" >/dev/null', logs_of(bench))
        result = appends.result()
        uploads.result()
        run_shell('rmdir "$@"', f"{top}/hot", *backlog)
    return result


def is_uploaded(topic):
    with open(f"{topic}/status", encoding="ascii") as status:
        return all(" upload_lag_bytes=0" in line for line in status)


def request_cnt(mount, labels=""):
    with open(f"{mount.dir}/metrics", encoding="ascii") as metrics:
        return sum(int(line.split()[1]) for line in metrics
                   if line.startswith("topicfs_remote_requests_total" + labels))


def tiered_cluster(bench, name):
    """Three brokers with a directory as their store, and with timers of 100 ms."""
    os.makedirs(bench.sub(f"{name}-store"), exist_ok=True)
    settings = (f"remote.storage.url=file://{bench.sub(f'{name}-store')}",
                "log.retention.check.interval.ms=100", "remote.snapshot.interval.ms=100")
    return Cluster(bench, name, options=lambda _: [w for s in settings for w in ("--set", s)])


@contextlib.contextmanager
def with_history(bench, copies):
    """Yields a cluster that has uploaded so many copies of the logs, and retains one locally."""
    cluster, tail = tiered_cluster(bench, "history"), os.path.getsize(logs_of(bench))
    first = cluster.nodes[1]
    try:
        cluster.start()
        run_shell("""echo create logs remote.storage.enable=true remote.upload.interval.ms=100 \\
            segment.bytes=4194304 local.retention.bytes="$2" >"$1/cluster/control" """,
                  first.dir, str(tail))
        cluster.wait_in_sync("logs")
        run_shell('for _ in $(seq "$3"); do cat "$2"; done >>"$1/topics/logs/0"', first.dir,
                  logs_of(bench), str(copies))
        wait_for(lambda: is_uploaded(f"{first.dir}/topics/logs") and all(
            int(cluster.status(node, "logs")[0]["local_bytes"]) < tail + (5 << 20)
            for node in cluster.nodes.values()), "nothing is evicted")
        os.sync()
        yield cluster
    finally:
        cluster.close()
        shutil.rmtree(bench.sub("history-store"))


def idle_requests(bench):
    """Counts the requests in 30 periods of each timer, after the last sweep and snapshot."""
    with with_history(bench, 1) as cluster:
        def requests_in(seconds):
            before = sum(map(request_cnt, cluster.nodes.values()))
            for _ in range(seconds * 10):
                run_shell('cd "$1/topics/logs"; ls -l; cat status', cluster.nodes[1].dir)
                time.sleep(0.1)
            return sum(map(request_cnt, cluster.nodes.values())) - before

        wait_for(lambda: not requests_in(1), "the requests continue")
        return {"requests": requests_in(3)}


def replace_broker(bench, copies):
    """Returns the median time from the start of a wiped follower until it is in sync."""
    with with_history(bench, copies) as cluster:
        times = []
        for _ in range(5):
            leader = cluster.wait_in_sync("logs")
            number = leader % len(cluster.nodes) + 1
            cluster.nodes[number].stop()
            wait_for(lambda leader=leader: cluster.status(cluster.nodes[leader], "logs")[0]["isr"]
                     .count(",") == 1, "the replica is still in sync")
            shutil.rmtree(cluster.data_dirs[number - 1])
            begin = time.monotonic_ns()
            cluster.start()
            cluster.wait_in_sync("logs")
            times.append(time.monotonic_ns() - begin)
        return {"ns": statistics.median(times)}


def rows(bench, Row, Metric):
    def arm(function, *args):
        return functools.partial(function, bench, *args)

    return [
        Row("tier-read", "tier", {"curl": arm(by_curl), "topicfs": arm(by_cat)}, [
            Metric("cold cat, 30 ms per request", "bytes", "MB/s", under="curl", least=0.7),
            Metric("memory for that read, MiB", "rss", "", under=None)], rounds=3),
        Row("tier-append", "tier", {"quiet": arm(append_latency, False),
                                    "zstd": arm(append_latency, False, True),
                                    "topicfs": arm(append_latency, True)}, [
            Metric("append p99 during uploads and cold reads", "p99", "ns", under="quiet"),
            Metric("  against the p99 next to a running zstd", "p99", "ns", under="zstd", most=3)],
            rounds=3),
        Row("tier-idle", "tier", {"topicfs": arm(idle_requests)}, [
            Metric("requests of an idle cluster", "requests", "", under=None)], rounds=1),
        Row("tier-replace", "tier", {"short": arm(replace_broker, 1),
                                     "topicfs": arm(replace_broker, 10)}, [
            Metric("replace a broker with 10 times the history", "ns", "ns", under="short")],
            rounds=1),
        Row("tier-first", "tier", {"topicfs": arm(first_record)}, [
            Metric("requests for a first cold record", "requests", "", under=None)],
            rounds=1),
        Row("tier-memory", "tier", {"topicfs": arm(memory)}, [
            Metric(f"memory with {RANGES:,} ranges, MiB", "rss", "", under=None)], rounds=1)]
