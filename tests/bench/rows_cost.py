"""The network traffic, disk space and CPU time that Kafka clients cost, compared with
Apache Kafka. These rows need what rows_kafka.py needs. They count all traffic on loopback, so the
machine must be idle."""
import functools
import statistics

from rows_kafka import WAYS, Kafka, Topicfs, built_client, certificates

CODECS = ("gzip", "snappy", "lz4", "zstd")
BULK = {"small": "100 B", "plain": "1 KB", **{codec: f"1 KB, {codec}" for codec in CODECS}}
SECURE_BULK = ("small", "plain", "lz4", "zstd")
# The length of a pass, by the number of brokers. Longer passes warm up the JVM better.
SECONDS = {1: 2, 3: 0.7}
JVM_WARM_UP_PASSES = 2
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


def stored_bytes(server, client):
    run = {}
    for i, (title, options) in enumerate((STORED | TRANSACTIONS).items()):
        filled = server.franz_go(client, 0, ("-topic", f"stored{i}", *options, "fill"))
        run |= {"network, " + title: filled["fill_network"],
                "disk, " + title: server.disk_bytes(f"stored{i}")}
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
        if size == 1 and not is_secure:
            run |= after_restart(server, client, preexec)
    return run


def metrics(Metric, size, is_secure):
    prefix = ("1 broker" if size == 1 else f"{size} brokers") + (", TLS" if is_secure else "")

    def metric(title, key, unit):
        return Metric(f"{prefix}: {title}", key, unit, under="Kafka",
                      is_starved=size > 1 and unit in ("us", "/s"))

    keys = SECURE_BULK if is_secure else BULK
    found = [metric(f"CPU, {way} {BULK[key]}", f"{way}_{key}_warm_cpu", "us")
             for way in WAYS for key in keys]
    found.append(metric("CPU, one record per call", "single16_warm_cpu", "us"))
    if size > 1:
        found += [metric(f"rate, produce {BULK[key]}", f"produce_{key}", "/s")
                  for key in keys if key in CODECS]
    if size > 1 and not is_secure:
        found += [metric(f"{what}, {title}", f"{what}, {title}", "MB")
                  for what in ("network", "disk") for title in STORED]
        found += [metric(f"network, {title}", f"network, {title}", "MB")
                  for title in TRANSACTIONS]
    if size == 1 and not is_secure:
        found += [metric(f"CPU after a restart, {title}", title, "us")
                  for title in BACKLOGS]
    return found


def rows(bench, preexec, Row, Metric):
    def cluster_row(key, *setup):
        arms = {name: functools.partial(measure, bench, preexec, kind, *setup)
                for name, kind in (("topicfs", Topicfs), ("Kafka", Kafka))}
        return Row(key, "cost", arms, metrics(Metric, *setup), rounds=1)

    return [cluster_row("cost-one", 1, False), cluster_row("cost-one-tls", 1, True),
            cluster_row("cost-three", 3, False), cluster_row("cost-three-tls", 3, True)]
