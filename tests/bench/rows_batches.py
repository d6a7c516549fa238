"""Uncompressed Kafka batches of 64 KB, with records of 1 KB: the limits of one broker and of three,
cold reads, and `cat` in both storage formats. See kafka_client/light.go."""
import contextlib
import functools
import glob
import os
import pathlib
import time

import rows_queue
from rows_kafka import PASS_S, SERIALS, Kafka, Topicfs, built_client, output_of, warmed
from rows_scaling import EXIT_LIMIT_S, PERIOD_US, cpu_hierarchy, touch_memory
from rows_watch import RELEASE
from sides import touch

LIGHT = ("light_produce", "light_single")
BACKLOG = ("-codec", "none", "-batch", 65536, "-size", 1000, "-records", 200000)
THREAD_QUOTA_US = PERIOD_US // 10
WARM_UP_S, FAN_OUT_S = 0.3, 3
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


class ThreadQuotas:
    """A cgroup with one child for each thread. The processes must be ended within the context."""

    def __init__(self):
        top, self.quota = cpu_hierarchy(THREAD_QUOTA_US)
        self.path = top / f"topicfs-bench-{os.getpid()}-threads"
        self.is_v2 = "cpu.max" in self.quota
        self.members = "cgroup.threads" if self.is_v2 else "tasks"

    def limit(self, pid):
        """A thread that starts later shares the quota of the thread that has started it."""
        (self.path / "cgroup.procs").write_text(str(pid))
        for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
            child = self.path / task.name
            child.mkdir()
            if self.is_v2:
                (child / "cgroup.type").write_text("threaded")
                (self.path / "cgroup.subtree_control").write_text("+cpu")
            for name, value in self.quota.items():
                (child / name).write_text(str(value))
            with contextlib.suppress(ProcessLookupError):
                (child / self.members).write_text(task.name)

    def __enter__(self):
        self.path.mkdir()
        return self

    def __exit__(self, *why):
        limit = time.monotonic() + EXIT_LIMIT_S
        for path in (*filter(pathlib.Path.is_dir, self.path.iterdir()), self.path):
            while (path / self.members).read_text() and time.monotonic() < limit:
                time.sleep(0.02)
            path.rmdir()


def fan_out(bench, preexec, is_limited, **how):
    with (ThreadQuotas() if is_limited else contextlib.nullcontext() as quotas,
          Topicfs(bench, preexec, 3, **how) as server):
        # This also starts the threads that exist only under load.
        server.franz_go(server.client, WARM_UP_S, ["light_fan_out"])
        for pid in server.pids() if quotas else ():
            quotas.limit(pid)
        touch_memory(PAGE_CACHE)
        return server.franz_go(server.client, FAN_OUT_S, ["light_fan_out"])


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
    def fan_out_arms(is_limited, *settings):
        run = functools.partial(fan_out, bench, preexec, is_limited)
        return {"topicfs": lambda: run(settings=settings),
                "0.3.0": lambda: run(program=os.path.abspath(RELEASE))}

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
        Row("fan-out-threads", "batches", fan_out_arms(True, "io.send.threads=1"), [
            Metric("3 replicas, 3 consumers, a tenth of a core per thread", "light_fan_out", "/s",
                   under="0.3.0", least=2.5)], rounds=3),
        Row("fan-out-cpu", "batches", fan_out_arms(False), [
            Metric("3 replicas, 3 consumers, no I/O threads: CPU per record", "light_fan_out_cpu",
                   "ns", under="0.3.0", most=0.85)], rounds=5),
        Row("cat-batches", "batches", formats, [
            Metric("cat of Kafka batches", "again", "MB/s", under="lines", least=0.5),
            Metric("  first read", "first", "MB/s", under="lines")], rounds=5)]
