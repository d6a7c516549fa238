"""The network traffic, disk space, CPU time and memory that Kafka clients cost, compared with
Apache Kafka. These rows need what rows_kafka.py needs. They count all traffic on loopback, so the
machine must be idle."""
import functools
import glob
import os
import pathlib
import shutil
import socket
import statistics
import time

from rows_compress import run_shell
from rows_kafka import (JARS, WAYS, Kafka, Topicfs, built_client, certificates, family, output_of,
                        usage)
from sides import Mount

CODECS = ("gzip", "snappy", "lz4", "zstd")
BULK = {"small": "100 B", "plain": "1 KB", **{codec: f"1 KB, {codec}" for codec in CODECS}}
SECURE_BULK = ("small", "plain", "lz4", "zstd")
# The length of a pass, by the number of brokers. Longer passes warm up the JVM better.
SECONDS = {1: 2, 3: 0.7}
JVM_WARM_UP_PASSES = 2
# A Kafka batch has its length at this position, and its records after the header.
LENGTH_AT, HEADER_LEN = 8, 61
# The options of the client's workload "fill", by title.
STORED = {codec + title: ("-codec", codec, *options) for codec in ("none", *CODECS)
          for title, options in (("", ()), (", keys and headers", ("-keys",)))}
TRANSACTIONS = {f"{codec}, transactions": ("-codec", codec, "-keys", "-transaction", 5000)
                for codec in ("none", "zstd")}
BATCHES = {"16 KiB": 16384, "1 MB": 1000000}
BACKLOGS = {f"{codec}, {title} batches": ("-topic", f"{codec}{size}", "-codec", codec, "-batch",
                                          size, "-size", 1000, "-records", 200000)
            for codec in ("none", "zstd") for title, size in BATCHES.items()}


def medians(runs):
    return {key: statistics.median(run[key] for run in runs) for key in runs[0]}


def disk_bytes(server, topic):
    """Both servers preallocate files in the active segment. That space is not counted."""
    files = [os.stat(path) for data in server.dirs
             for path in glob.glob(f"{data}/**/{topic}-*/*", recursive=True)]
    return sum(min(file.st_size, file.st_blocks * 512) for file in files)


def resident_kib(server):
    """Of the largest broker, with its supervisor and gateway."""
    return max(usage(family(process))[1] for process in server.processes)


def stored_bytes(server, client):
    run = {}
    for i, (title, options) in enumerate((STORED | TRANSACTIONS).items()):
        filled = server.franz_go(client, 0, ("-topic", f"stored{i}", *options, "fill"))
        run |= {"network, " + title: filled["fill_network"],
                "disk, " + title: disk_bytes(server, f"stored{i}")}
    return run


def after_restart(server, client, preexec):
    """Reads each topic for the first time. Another topic warms up the new JVM."""
    for options in (*BACKLOGS.values(), ("-codec", "none")):
        server.franz_go(client, 0, (*options, "fill"))
    server.restart(preexec)
    for _ in range(30 if isinstance(server, Kafka) else 3):
        server.franz_go(client, 0, ("read",))
    return {title: server.franz_go(client, 0, (*options, "read"))["read_warm_cpu"]
            for title, options in BACKLOGS.items()}


def measure(bench, preexec, kind, size, is_secure):
    client = built_client(bench)
    workloads = (*(SECURE_BULK if is_secure else BULK), "single16")
    # The closest results get a third pass.
    measured_cnt = 3 if size == 1 and not is_secure else 2
    pass_cnt = measured_cnt + (JVM_WARM_UP_PASSES if kind is Kafka else 0)
    with kind(bench, preexec, size, certificates(bench) if is_secure else None) as server:
        # Bytes do not depend on the JVM's state, so measuring them first adds to the warm-up.
        run = stored_bytes(server, client) if size > 1 and not is_secure else {}
        run |= medians([server.franz_go(client, SECONDS[size], workloads)
                        for _ in range(pass_cnt)][-measured_cnt:])
        run["rss"] = resident_kib(server)
        if size == 1 and not is_secure:
            run |= after_restart(server, client, preexec)
    return run


def metrics(Metric, size, is_secure):
    prefix = ("1 broker" if size == 1 else f"{size} brokers") + (", TLS" if is_secure else "")

    def metric(title, key, unit, **target):
        return Metric(f"{prefix}: {title}", key, unit, under="Kafka", **target)

    keys = SECURE_BULK if is_secure else BULK
    found = [metric(f"CPU, {way} {BULK[key]}", f"{way}_{key}_warm_cpu", "us", most=1)
             for way in WAYS for key in keys]
    found.append(metric("CPU, one record per call", "single16_warm_cpu", "us", most=1))
    if size > 1:
        found += [metric(f"rate, produce {BULK[key]}", f"produce_{key}", "/s", least=1.2)
                  for key in keys if key in CODECS]
    if size > 1 and not is_secure:
        found += [metric(f"{what}, {title}", f"{what}, {title}", "MB", most=1.1)
                  for what in ("network", "disk") for title in STORED]
        found += [metric(f"network, {title}", f"network, {title}", "MB", most=2.2)
                  for title in TRANSACTIONS]
    if size == 1 and not is_secure:
        found += [metric(f"CPU after a restart, {title}", title, "us", most=1)
                  for title in BACKLOGS]
    return [*found, metric("resident memory right after the load", "rss", "KiB", limit=100 * 1024)]


def stored_frames(data):
    """Yields the zstd frames in a partition's only segment, which starts with one empty line."""
    (path,) = pathlib.Path(data).glob("**/stored-0/*.data")
    stored, pos = path.read_bytes(), 1
    while pos < len(stored):
        rest = pos + LENGTH_AT + 4
        end = rest + int.from_bytes(stored[rest - 4:rest], "big")
        yield stored[pos + HEADER_LEN:end]
        pos = end


def cat_arms(bench, batch_bytes):
    """Compares a partition that a Kafka producer has compressed with a file of the same frames."""
    name = f"cat{batch_bytes}"
    partition, packed = bench.sub(name + "-mnt/topics/stored/0"), bench.sub(name + ".zst")

    @functools.cache
    def prepare():
        with socket.create_server(("127.0.0.1", 0)) as probe:
            address = "127.0.0.1:%d" % probe.getsockname()[1]
        mount = Mount([*bench.broker_argv(name + "-mnt", name + "-data"), "--kafka", address],
                      bench.sub(name + "-mnt"), bench.sub(name + ".log"))
        bench.mounts.append(mount)
        mount.start()
        output_of(built_client(bench), "-brokers", address, "-partitions", 1, "-records", 500000,
                  "-batch", batch_bytes, "-keys", "fill")
        pathlib.Path(packed).write_bytes(b"".join(stored_frames(bench.sub(name + "-data"))))
        return int(run_shell('stat -c %s "$1"', partition))

    def read(program, path):
        length = prepare()
        begin = time.monotonic()
        run_shell('"$1" "$2" >/dev/null', program, path)
        return {"bytes": length, "seconds": time.monotonic() - begin}

    return {"zstdcat": lambda: read("zstdcat", packed), "topicfs": lambda: read("cat", partition)}


def rows(bench, preexec, Row, Metric):
    def cluster_row(key, *setup):
        arms = {name: functools.partial(measure, bench, preexec, kind, *setup)
                for name, kind in (("topicfs", Topicfs), ("Kafka", Kafka))}
        return Row(key, "cost", arms, metrics(Metric, *setup), rounds=1)

    if not shutil.which("go"):
        return []
    clusters = [cluster_row("cost-one", 1, False), cluster_row("cost-one-tls", 1, True),
                cluster_row("cost-three", 3, False), cluster_row("cost-three-tls", 3, True)]
    return (clusters if os.path.isdir(JARS) else []) + [
        Row(key, "cost", cat_arms(bench, size), [
            Metric(f"cat of zstd batches of {title}", "bytes", "MB/s", under="zstdcat", least=0.7)])
        for key, (title, size) in zip(("cost-cat", "cost-cat-large"), BATCHES.items(), strict=True)]
