"""Both systems with their defaults, so topicfs syncs every record and Apache Kafka does not.
Records have 1 KB. CPU time includes all kernel threads, so the machine must be idle."""
import contextlib
import functools
import math
import os
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

from rows_flush import disk_rate
from rows_kafka import (
    JARS,
    Kafka,
    Topicfs,
    certificates,
    output_of,
    shared_arm,
    spawn,
    warmed,
)
from rows_scaling import touch_memory
from sides import Failed

Run = dict[str, float]

LIGHT = {"batches16": "16 KB batches, 16 partitions", "batches100": "16 KB batches, 100 partitions",
         "keyed": "2 KB batches, 100 partitions"}
JAVA = ("plain", "lz4", "keyed")
RATES = (("produce 1 KB", "produce_plain", "/s"), ("consume 1 KB", "consume_plain", "/s"),
         ("produce 100 B", "produce_small", "/s"), ("end-to-end p50", "latency100", "ns"))
# topicfs cannot outrun the disk, so it need not match Kafka's rate above this share of the disk's.
DISK_SHARE = 0.9
LIGHT_S, JAVA_S = 1, 3
WARM_UP_S = {Topicfs: 1, Kafka: 12}
PAGE_CACHE = 1200 << 20
RECORD, TAIL_CONSUMERS = 1000, 4
DRIVE_MIB, DRIVE_FLUSH_US = 4096, 2000
SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "kafka_client", "Production.java")


@contextlib.contextmanager
def slow_drive(bench: Any, preexec: Callable[[], None], name: str) -> Iterator[str]:
    """Mounts ext4 on an emulated drive, and yields the mount point."""
    image, mount = bench.sub(name + ".drive"), bench.sub(name + ".ext4")
    os.mknod(image)
    os.mkdir(mount)
    program = os.path.join(bench.build, "tests", "mount", "hosts", "drive")
    with spawn([program, str(DRIVE_MIB), "0", image, str(DRIVE_FLUSH_US)], preexec) as drive:
        try:
            while not os.path.getsize(image):
                if drive.poll() is not None:
                    raise Failed("the emulated drive does not start")
                time.sleep(0.01)
            output_of("mkfs.ext4", "-q", "-b", 4096, "-E", "nodiscard,assume_storage_prezeroed=1",
                      image)
            output_of("mount", "-o", "loop", image, mount)
            yield mount
            output_of("umount", "-l", mount)
        finally:
            drive.terminate()


class SlowDisks:
    """Stands in for the benchmark, and gives each data directory a slow drive of its own."""

    def __init__(self, bench: Any, preexec: Callable[[], None], stack: contextlib.ExitStack):
        self.bench, self.preexec, self.stack = bench, preexec, stack

    def __getattr__(self, name: str) -> Any:
        return getattr(self.bench, name)

    def sub(self, name: str) -> str:
        return self.stack.enter_context(slow_drive(self.bench, self.preexec, name)) + "/data"


class InMemory:
    """Stands in for the benchmark, and puts the data directories on tmpfs."""

    def __init__(self, bench: Any, directory: str):
        self.bench, self.directory = bench, directory

    def __getattr__(self, name: str) -> Any:
        return getattr(self.bench, name)

    def sub(self, name: str) -> str:
        return os.path.join(self.directory, name)


def in_memory(bench: Any, preexec: Callable[[], None], kind: Any) -> Run:
    workloads = ["light_produce"]
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory, \
            warmed(lambda: kind(InMemory(bench, directory), preexec, 1), workloads) as server:
        touch_memory(PAGE_CACHE)
        return dict(server.franz_go(server.client, LIGHT_S, workloads))


def with_goal(bench: Any, arm: Callable[[], Run], is_reference: bool) -> Run:
    run = arm()
    limit = DISK_SHARE * disk_rate(bench) / RECORD if is_reference else math.inf
    return run | {"produce_goal": min(run["produce_plain"], limit)}


def light_pass(server: Any, workloads: tuple[str, ...]) -> Run:
    run: Run = {}
    for name in workloads:
        touch_memory(PAGE_CACHE)
        run |= server.franz_go(server.client, LIGHT_S, ("-writeback", name))
    if "tail" in workloads:
        added = run["tail_total_cpu"] - run["batches16_total_cpu"]
        run |= {"tail": added / TAIL_CONSUMERS, "written": run["bulk_disk"] / RECORD}
    return run


def one_broker(server: Any, is_complete: bool) -> Run:
    workloads = (*LIGHT, "tail", "bulk") if is_complete else tuple(LIGHT)
    for _ in range(3 if isinstance(server, Kafka) else 1):
        server.franz_go(server.client, LIGHT_S, workloads)
    return light_pass(server, workloads)


def three_brokers(server: Any, is_complete: bool) -> Run:
    touch_memory(PAGE_CACHE)
    run: Run = server.franz_go(server.client, JAVA_S, (
        "-writeback", f"-java={JARS}/*,{SOURCE},{server.certs}/client",
        f"-warm-up={WARM_UP_S[type(server)]}", "java"))
    if is_complete:
        run |= server.franz_go(server.client, JAVA_S, ("latency100",))
    return run


def rows(bench: Any, preexec: Callable[[], None], Row: Any, Metric: Any) -> list[Any]:
    def measure(size: int, is_slow: bool, kind: Any, *settings: str) -> Run:
        with contextlib.ExitStack() as stack:
            server = stack.enter_context(kind(
                SlowDisks(bench, preexec, stack) if is_slow else bench, preexec, size,
                certificates(bench) if size > 1 else None, settings))
            return (three_brokers if size > 1 else one_broker)(server, not is_slow and not settings)

    def row(key: str, size: int, is_slow: bool, metrics: list[Any]) -> Any:
        arm = functools.partial(measure, size, is_slow)
        arms = {"topicfs": lambda: arm(Topicfs), "Kafka": lambda: arm(Kafka)}
        if not is_slow:
            arms["sync=false"] = lambda: arm(Topicfs, "log.sync=false")
        rounds = 3 if any(metric.target for metric in metrics) else 1
        return Row(key, "defaults", arms, metrics, rounds=rounds, is_reported=True)

    def light(suffix: str = "", over: str = "topicfs", most: float | None = None,
              keyed_most: float | None = None) -> list[Any]:
        return [Metric(f"CPU, {title}{suffix}", f"{key}_total_cpu", "ns", over=over, under="Kafka",
                       most=keyed_most if key == "keyed" else most)
                for key, title in LIGHT.items()]

    def java(suffix: str = "", **how: Any) -> list[Any]:
        return [Metric(f"CPU, 3 brokers, TLS, Java, {load}{suffix}", f"java_{load}_total_cpu", "ns",
                       under="Kafka", is_starved=True, **how) for load in JAVA]

    kinds = {"topicfs": Topicfs, "Kafka": Kafka}
    rates = {name: functools.partial(with_goal, bench, shared_arm(
        bench, functools.partial(kind, bench, preexec, 1),
        ("small", "plain", "single16", "latency100")), kind is Kafka)
        for name, kind in kinds.items()}
    tmpfs = {name: functools.partial(in_memory, bench, preexec, kind)
             for name, kind in kinds.items()}
    return [
        Row("defaults-rates", "defaults", rates, [
            *(Metric(*rate, under="Kafka") for rate in RATES),
            Metric("one record per call", "single16", "/s", under="Kafka", least=1.5),
            Metric("produce 1 KB, against Kafka or the disk", "produce_goal", "/s", under="Kafka",
                   least=1)], rounds=3),
        Row("defaults-tmpfs", "defaults", tmpfs, [
            Metric("light client on tmpfs: produce 1 KB", "light_produce", "/s", under="Kafka",
                   least=2)], rounds=3),
        row("defaults-one", 1, False, [
            *light(most=0.5, keyed_most=1), *light(", sync=false", over="sync=false"),
            Metric("CPU, consuming a backlog", "batches16_backlog_warm_cpu", "ns", under="Kafka",
                   most=0.6),
            Metric("CPU, consuming at the end", "tail", "ns", under="Kafka", most=0.6),
            Metric("bytes written per byte, in bulk", "written", "", under=None, limit=1.1)]),
        row("defaults-three", 3, False, [
            *java(most=0.5), *java(", sync=false", over="sync=false"),
            Metric("end-to-end p50, 3 brokers, TLS", "latency100", "ns", under="Kafka",
                   is_starved=True, most=0.6)]),
        row("defaults-one-slow", 1, True, light(", 2 ms drive", most=0.7)),
        row("defaults-three-slow", 3, True, java(", 2 ms drives"))]
