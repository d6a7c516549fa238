"""Benchmarks of flush.messages=1, next to Apache Kafka and to the disk."""
import os
import statistics
import time

from rows_kafka import Kafka, Topicfs, built_client

SECONDS, JVM_WARM_UP_S = 2, 4
WORKLOADS = ("flush_single", "flush_bulk")
BULK_RUNS = 3  # the speed of the disk varies, so it is measured after each run
RECORD = 1000
PIECE, PIECES_PER_SYNC, DISK_BYTES = 1 << 20, 16, 1 << 30


def disk_rate(bench):
    """Returns the bytes per second that one writer can append to a file and sync."""
    path, piece, done = bench.sub("flush-disk"), os.urandom(PIECE), 0
    with open(path, "wb", buffering=0) as file:
        begin = time.monotonic()
        while time.monotonic() - begin < SECONDS and done < DISK_BYTES:
            for _ in range(PIECES_PER_SYNC):
                done += file.write(piece)
            os.fdatasync(file.fileno())
        rate = done / (time.monotonic() - begin)
    os.unlink(path)
    return rate


def rows(bench, preexec, Row, Metric):
    def bulk(server, client, size):
        run = server.franz_go(client, SECONDS, ["flush_bulk", "unsynced_bulk"])
        # All replicas share one disk.
        run["disk"] = disk_rate(bench) / RECORD / size
        return run | {"share": run["flush_bulk"] / min(run["disk"], run["unsynced_bulk"])}

    def topicfs(size):
        client = built_client(bench)
        # Only the topics with flush.messages=1 sync, as in Kafka.
        with Topicfs(bench, preexec, size, settings=("log.sync=false",)) as server:
            server.franz_go(client, 1, WORKLOADS)
            single = server.franz_go(client, SECONDS, ["flush_single"])
            runs = [bulk(server, client, size) for _ in range(BULK_RUNS)]
        return single | {key: statistics.median(run[key] for run in runs) for key in runs[0]}

    def kafka(size):
        client = built_client(bench)
        with Kafka(bench, preexec, size) as server:
            server.franz_go(client, JVM_WARM_UP_S, WORKLOADS)
            return server.franz_go(client, SECONDS, WORKLOADS)

    def row(key, size, prefix, least):
        arms = {"topicfs": lambda: topicfs(size), "Kafka": lambda: kafka(size)}
        return Row(key, "flush", arms, [
            Metric(prefix + "flush.messages=1, 64 clients", "flush_single", "/s", under="Kafka",
                   least=least, is_starved=size > 1),
            Metric(prefix + "flush.messages=1, bulk, 1 KB", "flush_bulk", "/s", under="Kafka",
                   is_starved=size > 1),
            Metric("  without the setting", "unsynced_bulk", "/s", under=None),
            Metric("  what the disk syncs", "disk", "/s", under=None),
            Metric("  bulk / the lower of these two", "share", "", under=None, floor=0.7)],
            rounds=1)

    return [row("flush-one", 1, "", 2), row("flush-three", 3, "3 brokers: ", 5)]
