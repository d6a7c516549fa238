"""Uncompressed Kafka batches of 64 KB, with records of 1 KB: the limit of one broker, cold reads,
and `cat` in both storage formats. See kafka_client/light.go."""
import contextlib
import functools
import glob
import os
import time

import rows_queue
from rows_kafka import PASS_S, SERIALS, Kafka, Topicfs, built_client, output_of, warmed
from rows_scaling import touch_memory
from sides import touch

LIGHT = ("light_produce", "light_single")
BACKLOG = ("-codec", "none", "-batch", 65536, "-size", 1000, "-records", 200000)
PAGE_CACHE = 1 << 30  # the most that the light client makes the brokers write


def evict(server, topic):
    for data in server.dirs:
        for path in glob.glob(f"{data}/**/{topic}-*/*", recursive=True):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def one_broker(bench, start):
    """The workload "plain" warms up the code that serves the cold read."""
    server = bench.shared(start, lambda: warmed(start, (*LIGHT, "plain")))
    touch_memory(PAGE_CACHE)
    run, topic = server.franz_go(server.client, PASS_S, LIGHT), f"cold{next(SERIALS)}"
    server.franz_go(server.client, 0, ("-topic", topic, *BACKLOG, "fill"))
    evict(server, topic)
    return run | server.franz_go(server.client, 0, ("-topic", topic, *BACKLOG, "read"))


def cat_rate(path):
    begin = time.perf_counter()
    touch(["sh", "-c", 'exec cat "$0" >/dev/null', path])
    elapsed = time.perf_counter() - begin
    return os.stat(path).st_size / elapsed


def cat(bench, storage_format):
    port = rows_queue.free_port()
    with rows_queue.broker(bench, options=("--kafka", f"127.0.0.1:{port}")) as mount:
        rows_queue.wait_listening(mount.proc, port)
        output_of(built_client(bench), "-brokers", f"127.0.0.1:{port}", "-partitions", 1,
                  "-setting", f"storage.format={storage_format}", *BACKLOG, "fill")
        return {key: cat_rate(f"{mount.dir}/topics/stored/0") for key in ("first", "again")}


def rows(bench, preexec, Row, Metric):
    light = {name: functools.partial(one_broker, bench, functools.partial(kind, bench, preexec, 1))
             for name, kind in (("topicfs", Topicfs), ("Kafka", Kafka))}
    formats = {"topicfs": lambda: cat(bench, "batches"), "lines": lambda: cat(bench, "lines")}
    return [
        Row("kafka-light", "batches", light, [
            Metric("light client: produce 1 KB", "light_produce", "/s", under="Kafka", least=1.5),
            Metric("light client: one record per call, 16 clients", "light_single", "/s",
                   under="Kafka", least=1.5),
            Metric("franz-go: consume from the disk", "read", "/s", under="Kafka"),
            Metric("  CPU per record", "read_warm_cpu", "ns", under="Kafka")], rounds=3),
        Row("cat-batches", "batches", formats, [
            Metric("cat of Kafka batches", "again", "MB/s", under="lines", least=0.5),
            Metric("  first read", "first", "MB/s", under="lines")], rounds=5)]
