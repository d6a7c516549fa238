"""Reads by key in ten million records of 100 B, next to the key-value store of NATS.
See kafka_client/keys.go. The variable NATS can name another nats-server."""
import contextlib
import functools
import json
import os
import pathlib
import re
import subprocess
import tempfile
import time

from results import Metric, Row
from rows_kafka import built_client, output_of, spawn, usage
from rows_queue import MILLION, broker, free_port, wait_listening, write
from rows_scaling import touch_memory
from sides import READY_LIMIT_S, Failed, die_with_parent

NATS = os.environ.get("NATS") or "build/nats/nats-server"
FOLLOWERS = 10000
SEGMENT_KEYS = 20
PAGE_CACHE = 2 << 30
BUDGET_KIB = 256 << 10


def client(bench, *args):
    return json.loads(output_of(built_client(bench), "-seconds", 2, *args))


def process_tree(pid):
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return [pid, *(each for child in children for each in process_tree(child))]


def topicfs(bench, fill, index="true", keys=MILLION, reads=False):
    """The memory and the CPU time include both gateways."""
    kafka, http = free_port(), free_port()
    with broker(bench, options=("--kafka", f"127.0.0.1:{kafka}", "--http", f"127.0.0.1:{http}",
                                "--set", f"memory.budget.bytes={BUDGET_KIB << 10}")) as mount:
        wait_listening(mount.proc, kafka)
        wait_listening(mount.proc, http)
        pids = process_tree(mount.proc.pid)
        touch_memory(PAGE_CACHE)
        run = client(bench, "-brokers", f"127.0.0.1:{kafka}", "-setting", f"key.index={index}",
                     "-key-count", keys, "-pids", ",".join(map(str, pids)), fill)
        if reads:
            os.sync()
            run |= client(bench, "-mount", mount.dir, "-key-server", f"127.0.0.1:{http}",
                          "-key-count", keys, "key_read")
        return run | {"rss": usage(pids)[1]}


def nats(bench):
    port = free_port()
    with (tempfile.TemporaryDirectory(dir=bench.dir) as data,
          spawn([NATS, "-js", "-sd", data, "-a", "127.0.0.1", "-p", str(port)],
                die_with_parent) as server):
        try:
            wait_listening(server, port)
            client(bench, "-key-server", f"127.0.0.1:{port}", "nats_fill")
            os.sync()
            run = client(bench, "-key-server", f"127.0.0.1:{port}", "nats_read")
            return run | {"rss": usage([server.pid])[1]}
        finally:
            server.kill()


def absent(bench, segment_cnt):
    """Each write fills a segment."""
    with broker(bench) as mount:
        write(f"{mount.dir}/cluster/control",
              b"create keyed key.index=true num.partitions=1 segment.bytes=1024 sync=false\n")
        with open(f"{mount.dir}/topics/keyed/0.json", "ab", buffering=0) as file:
            for first in range(0, segment_cnt * SEGMENT_KEYS, SEGMENT_KEYS):
                file.write(b"".join(b'{"key":"site%d.dev%d","value":"%060d"}\n'
                                    % (*divmod(i, 1000), i)
                                    for i in range(first, first + SEGMENT_KEYS)))
        os.sync()
        return client(bench, "-mount", mount.dir, "-key-count", segment_cnt * SEGMENT_KEYS,
                      "key_absent")


def waiting_cnt(mount):
    metrics = pathlib.Path(mount.dir, "metrics").read_text()
    return int(re.search(r"^topicfs_requests_parked (\d+)", metrics, re.MULTILINE)[1])


@contextlib.contextmanager
def followers(bench, mount, cnt):
    with subprocess.Popen([built_client(bench), "-mount", mount.dir, "-key-count", str(cnt),
                           "key_follow"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as proc:
        limit = time.monotonic() + READY_LIMIT_S
        while waiting_cnt(mount) < cnt:
            if proc.poll() is not None or time.monotonic() > limit:
                raise Failed(f"only {waiting_cnt(mount)} of {cnt} readers are waiting")
            time.sleep(0.1)
        yield


def wake(bench, follower_cnt):
    """All keys are in one partition."""
    with broker(bench) as mount:
        write(f"{mount.dir}/cluster/control", b"create keyed key.index=true num.partitions=1\n")
        path = f"{mount.dir}/topics/keyed/keys/awaited/all"
        with followers(bench, mount, follower_cnt):
            return bench.client("wake", "--path", path, "--read-path", path + "@latest",
                                "--seconds", 1)


def rows(bench):
    def production(codec, **target):
        run = functools.partial(topicfs, bench, "key_fill_" + codec)
        return Row("keys-" + codec, "keys", {"topicfs": run, "no index": lambda: run("false")}, [
            Metric(f"key index: produce 100 B records, {codec}", "fill", "/s", under="no index",
                   **target),
            Metric("  CPU per record", "fill_cpu", "ns", under="no index")], rounds=3,
            is_reported=True)

    read = functools.partial(topicfs, bench, "key_fill_plain", reads=True)
    return [
        production("plain", least=0.8),
        production("zstd"),
        Row("keys-read", "keys", {"topicfs": read, "10M keys": lambda: read(keys=10 * MILLION),
                                  "NATS": lambda: nats(bench)}, [
            Metric("a million keys: memory", "rss", "KiB", under="NATS", most=0.25),
            Metric("a million keys: ten records through the mount", "all", "ns", limit=1e6),
            Metric("a million keys: latest value over HTTP", "latest", "ns", under="NATS",
                   most=1.5),
            Metric("a million keys: list them", "list", "/s", under="NATS", least=2),
            Metric("a million keys: the values of a prefix with 1,000", "prefix_rate", "/s",
                   under="NATS", least=2),
            Metric("ten million keys: the values of that prefix", "prefix", "ns", over="10M keys",
                   under="topicfs", most=2),
            Metric("ten million keys: memory", "rss", "KiB", over="10M keys", under="topicfs",
                   limit=BUDGET_KIB),
            Metric("ten million keys: latest value through the mount", "value", "ns",
                   over="10M keys", under="topicfs", most=2)], rounds=1),
        Row("keys-absent", "keys", {"topicfs": lambda: absent(bench, 10000),
                                    "100 segments": lambda: absent(bench, 100)}, [
            Metric("an absent key with 10,000 segments", "absent", "ns", under="100 segments",
                   most=3)], rounds=1),
        Row("keys-wake", "keys", {"topicfs": lambda: wake(bench, FOLLOWERS),
                                  "alone": lambda: wake(bench, 0)}, [
            Metric("append to a key's reader, among 10,000 others", "p50", "ns", under="alone",
                   most=2)], rounds=3)]
