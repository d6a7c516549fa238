"""Benchmarks of links whose source is Apache Kafka. They need what rows_kafka.py needs, and the
rows with a delay need root. MIRROR_MB sets the size of a first copy, and MIRROR_PARTITIONS the
number of idle partitions."""
import contextlib
import functools
import os
import pathlib
import re
import socket
import threading
import time

import rows_wan
from rows_cluster import NODES, Cluster
from rows_kafka import Kafka, built_client, jvm_options, output_of, spawn, usage
from rows_partitions import cpu_s, gauges, idle_percent, timed
from sides import TOUCH_LIMIT_S, Changes, Failed, call

COPY_MB = int(os.environ.get("MIRROR_MB", "2000"))
IDLE_PARTITIONS = int(os.environ.get("MIRROR_PARTITIONS", "10000"))
VALUE_LEN, PARTITIONS = 1000, 6
LIMIT_S, POLL_S, LATENCY_S = 600, 0.05, 20
# A broker syncs a new segment after 30 s, and closes it within another 20 s.
SETTLE_S = 60
DELAY_S = 0.040  # each way
# The share of a transfer with a delay that is left for TCP's slow start.
WARM_SHARE = 0.2
MIRROR_MAKER = """clusters = kafka, topicfs
kafka.bootstrap.servers = {source}
topicfs.bootstrap.servers = {target}
kafka->topicfs.enabled = true
kafka->topicfs.topics = stored
replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy
replication.factor = 1
config.storage.replication.factor = 1
offset.storage.replication.factor = 1
status.storage.replication.factor = 1
offset-syncs.topic.replication.factor = 1
checkpoints.topic.replication.factor = 1
emit.heartbeats.enabled = false
tasks.max = 2
topicfs.producer.compression.type = {codec}
topicfs.producer.batch.size = 262144
topicfs.producer.linger.ms = 20
"""


def descendants(pid):
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="ascii")
    return [pid, *(each for child in children.split() for each in descendants(int(child)))]


def shell(script, *words):
    code, out, err = call(["sh", "-c", script, "sh", *words], LIMIT_S)
    if code:
        raise Failed(err.strip())
    return out


class Target(Cluster):
    """A new cluster. Its first broker has a gateway if `serves_kafka` is set."""

    def __init__(self, bench, numbers=(1,), serves_kafka=False):
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.address = "127.0.0.1:%d" % probe.getsockname()[1]
        super().__init__(bench, "mirror", numbers,
                         lambda n: ["--kafka", self.address] if serves_kafka and n == 1 else [])
        self.dir = self.nodes[1].dir
        self.start()
        # A link's process is a child of the broker.
        for node in self.nodes.values():
            node.pids = functools.partial(descendants, node.proc.pid)

    def link(self, source):
        shell('mkdir "$1" && printf %s "$2" > "$1/config"', self.dir + "/links/l",
              f"bootstrap.servers={source}\ntopics=stored|bench-.*\ngroups=.*\n")
        self.do("start")

    def do(self, command):
        shell('echo "$2" > "$1"', self.dir + "/links/l/control", command)

    def end(self):
        """The sum of the end offsets of the topic."""
        status = call(["cat", self.dir + "/topics/stored/status"], TOUCH_LIMIT_S)[1]
        return sum(map(int, re.findall(r" end=(\d+)", status)))

    def wait(self, condition, poll_s=POLL_S):
        """Returns the condition's result."""
        limit = time.monotonic() + LIMIT_S
        with Changes() as changes:
            while not (result := condition()):
                if time.monotonic() > limit or not self.nodes[1].alive():
                    raise Failed("the copy does not end")
                changes.wait([self.nodes[1].proc.pid], poll_s)
        return result

    def wait_end(self, cnt):
        """Returns the first sum that has reached cnt."""
        return self.wait(lambda: end if (end := self.end()) >= cnt else 0)


def fill(bench, source, cnt, partitions, codec, *more):
    """Returns the sum of the end offsets."""
    output_of(built_client(bench), "-brokers", source.addresses[0], "-records", cnt, "-size",
              VALUE_LEN, "-partitions", partitions, "-codec", codec, "fill", *more)
    os.sync()
    return cnt + partitions


def copy_with_link(bench, source, cnt):
    with contextlib.closing(Target(bench)) as target:
        begin = time.monotonic()
        target.link(source.addresses[0])
        target.wait_end(cnt)
        return {"bytes": cnt * VALUE_LEN, "seconds": time.monotonic() - begin,
                "cpu": cpu_s(target.nodes[1]) * 1e9 / cnt}


def copy_with_mirror_maker(bench, preexec, source, cnt, codec):
    """Counts neither MirrorMaker's startup nor the CPU time of the broker that it writes to."""
    path = pathlib.Path(bench.sub("mirror.properties"))
    with contextlib.closing(Target(bench, serves_kafka=True)) as target:
        path.write_text(MIRROR_MAKER.format(source=source.addresses[0], target=target.address,
                                            codec=codec), encoding="ascii")
        with spawn(["java", *jvm_options(), "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
                    "-cp", "build/kafka-connect/*",
                    "org.apache.kafka.connect.mirror.MirrorMaker", path], preexec) as maker:
            try:
                left = cnt - target.wait_end(1)
                begin, before = time.monotonic(), usage([maker.pid])[0]
                target.wait_end(cnt)
                return {"bytes": left * VALUE_LEN, "seconds": time.monotonic() - begin,
                        "cpu": (usage([maker.pid])[0] - before) * 1e9 / left}
            finally:
                maker.kill()


def first_copy(bench, preexec, codec):
    with Kafka(bench, preexec, 1) as source:
        cnt = fill(bench, source, COPY_MB * 10**6 // VALUE_LEN, PARTITIONS, codec)
        # Both then read from a warm JVM.
        copy_with_link(bench, source, cnt)
        return {"MM2": copy_with_mirror_maker(bench, preexec, source, cnt, codec),
                "topicfs": copy_with_link(bench, source, cnt)}


def latency(bench, preexec):
    def measure(address):
        return source.franz_go(built_client(bench), LATENCY_S, ("-from", address, "mirrored"))

    with Kafka(bench, preexec, 1) as source:
        measure(source.addresses[0])
        direct = measure(source.addresses[0])
        with contextlib.closing(Target(bench, serves_kafka=True)) as target:
            target.link(source.addresses[0])
            return {"source": direct, "topicfs": measure(target.address)}


def plain_tcp(near, far, total):
    def send():
        with contextlib.suppress(OSError), server.accept()[0] as peer:
            while True:
                peer.sendall(bytes(1 << 20))

    def receive(left):
        while left > 0:
            left -= client.recv_into(block, min(left, len(block))) or total

    block = bytearray(1 << 20)
    with far.run(socket.create_server, (far.address, 0)) as server:
        threading.Thread(target=send, daemon=True).start()
        with near.run(socket.create_connection, server.getsockname(), LIMIT_S) as client:
            warm = int(total * WARM_SHARE)
            receive(warm)
            return {"bytes": total - warm, "seconds": timed(lambda: receive(total - warm)) / 1e9}


def distant(bench, preexec):
    """Kafka's default send buffer would limit the rate."""
    settings = ["socket.send.buffer.bytes=-1"]
    with contextlib.ExitStack() as stack:
        near, far = rows_wan.link(stack, rows_wan.FAST, DELAY_S).values()
        source = stack.enter_context(far.run(
            lambda: Kafka(bench, preexec, 1, settings=settings, host=far.address)))
        cnt = far.run(fill, bench, source, COPY_MB // 4 * 10**6 // VALUE_LEN, 1, "none")
        target = stack.enter_context(contextlib.closing(near.run(Target, bench)))
        target.link(source.addresses[0])
        left = cnt - target.wait_end(cnt * WARM_SHARE)
        seconds = timed(lambda: target.wait_end(cnt)) / 1e9
        return {"topicfs": {"bytes": left * VALUE_LEN, "seconds": seconds},
                "TCP": plain_tcp(near, far, COPY_MB * 10**6 // 4)}


def idle_use(target):
    """Of the broker that uses most."""
    return {"idle": idle_percent(target.nodes.values()),
            "rss": max(node.rss_kib() for node in target.nodes.values())}


def idle_mirrors(bench, source, numbers):
    def is_copied():
        return shell('cat "$1"', target.dir + "/links/l/status").count(" end=2 ") == IDLE_PARTITIONS

    with contextlib.closing(Target(bench, numbers)) as target:
        target.link(source.addresses[0])
        run = {"copy": timed(lambda: target.wait(is_copied, 0.5))}
        with Changes() as changes:
            changes.wait([target.nodes[1].proc.pid], SETTLE_S)
        run |= idle_use(target)
        run["failover"] = timed(lambda: target.do("failover all"))
        run["lost"] = sum(gauges(node)["sessions_lost_total"] for node in target.nodes.values())
        shell('rmdir "$1"', target.dir + "/links/l")
        target.wait(lambda: all(len(node.pids()) == 2 for node in target.nodes.values()))
        return run, idle_use(target)


def idle(bench, preexec):
    """Each partition starts at offset 1, and has one record."""
    with Kafka(bench, preexec, 1) as source:
        fill(bench, source, IDLE_PARTITIONS, IDLE_PARTITIONS, "none", "purge")
        runs = {len(numbers): idle_mirrors(bench, source, numbers) for numbers in ((1,), NODES)}
    for with_link, without in runs.values():
        with_link["added"] = with_link["rss"] - without["rss"]
    return {name: {f"{key}{size}": value for size, pair in runs.items()
                   for key, value in pair[i].items()}
            for i, name in enumerate(("topicfs", "no link"))}


def rows(bench, preexec, Row, Metric):
    def row(key, measure, reference, metrics):
        """One measurement has the results of both arms, because they share a source."""
        @functools.cache
        def both():
            try:
                return measure()
            except (OSError, Failed) as why:
                return str(why)

        def arm(name):
            if isinstance(both(), str):
                raise Failed(both())
            return both()[name]
        return Row(key, "mirror", {name: functools.partial(arm, name)
                                   for name in ("topicfs", reference)}, metrics, rounds=1)

    def copy_row(title, codec):
        return row("mirror-" + title, lambda: first_copy(bench, preexec, codec), "MM2", [
            Metric(f"first copy of {COPY_MB} MB, {title}", "bytes", "MB/s", under="MM2",
                   least=2 if codec == "none" else None),
            Metric("  CPU time per record", "cpu", "us", under="MM2")])

    def idle_metrics(n):
        return [Metric(f"{IDLE_PARTITIONS:,} idle mirrors on {n}, % of a core", f"idle{n}", "",
                       under="no link"),
                Metric("  resident memory", f"rss{n}", "KiB", under="no link"),
                Metric("  the part that ends with the link", f"added{n}", "KiB"),
                Metric("  failover", f"failover{n}", "ns"),
                Metric("  first copy", f"copy{n}", "ns"),
                Metric("  brokers declared dead", f"lost{n}", "")]

    return [
        copy_row("plain", "none"), copy_row("zstd", "zstd"),
        row("mirror-latency", lambda: latency(bench, preexec), "source", [
            Metric("source to mirror, 10,000/s, p50", "mirrored_p50", "ns", under="source"),
            Metric("  p99", "mirrored_p99", "ns", under="source")]),
        row("mirror-wan", lambda: distant(bench, preexec), "TCP",
            [Metric("mirror at 80 ms, one partition", "bytes", "MB/s", under="TCP")]),
        row("mirror-idle", lambda: idle(bench, preexec), "no link",
            idle_metrics(1) + idle_metrics(len(NODES)))]
