"""The throughput of 3, 6 and 12 brokers. Each broker and its gateway have a small CPU quota, which
stands for a machine of their own. The rows need root. See kafka_client/scaling.go."""
import contextlib
import mmap
import os
import pathlib
import time

from rows_kafka import Topicfs, family
from sides import Failed

SIZES = (3, 6, 12)
# Twelve brokers use 0.6 of a core, which leaves enough for the client on two cores.
QUOTA_US, PERIOD_US = 1000, 20000
SECONDS, EXIT_LIMIT_S = 4, 30
PAGE_CACHE_EACH = 200 << 20


def cpu_hierarchy():
    """Returns the directory whose children have the CPU controller, and the files of a quota."""
    for line in pathlib.Path("/proc/self/mounts").read_text(errors="replace").splitlines():
        _, path, kind, options, *_ = line.split()
        top = pathlib.Path(path)
        if kind == "cgroup" and "cpu" in options.split(","):
            return top, {"cpu.cfs_period_us": PERIOD_US, "cpu.cfs_quota_us": QUOTA_US}
        if kind == "cgroup2" and "cpu" in (top / "cgroup.subtree_control").read_text().split():
            return top, {"cpu.max": f"{QUOTA_US} {PERIOD_US}"}
    raise Failed("no cgroup hierarchy has the cpu controller enabled")


@contextlib.contextmanager
def cgroup(number):
    """Yields a new cgroup's list of processes. The caller must end those that it adds."""
    top, quota = cpu_hierarchy()
    path = top / f"topicfs-bench-{os.getpid()}-{number}"
    path.mkdir()
    try:
        for name, value in quota.items():
            (path / name).write_text(str(value))
        yield path / "cgroup.procs"
    finally:
        limit = time.monotonic() + EXIT_LIMIT_S
        while (path / "cgroup.procs").read_text() and time.monotonic() < limit:
            time.sleep(0.02)
        path.rmdir()


def touch_memory(size):
    """A virtual machine's host provides a page at its first use, and that time would count against
    the quota. A large cluster writes more, so it would run out of recently used pages sooner."""
    mmap.mmap(-1, size, mmap.MAP_PRIVATE | mmap.MAP_POPULATE).close()


def measure(bench, preexec, size):
    with contextlib.ExitStack() as stack:
        lists = [stack.enter_context(cgroup(number)) for number in range(size)]
        server = stack.enter_context(Topicfs(bench, preexec, size))
        for process, procs in zip(server.processes, lists, strict=True):
            for pid in family(process):
                procs.write_text(str(pid))
        touch_memory(size * PAGE_CACHE_EACH)
        run = server.franz_go(server.client, SECONDS, ["scaling"])
    each = run["scaling"] / size
    return run | {"each": each, "used": each * run["scaling_cpu"] / 1e7 * PERIOD_US / QUOTA_US}


def rows(bench, preexec, Row, Metric):
    arms = {f"{size} brokers": lambda size=size: measure(bench, preexec, size) for size in SIZES}
    smallest, *others = arms
    return [Row("scaling", "scaling", arms, [
        *(Metric(f"records per broker, {name}", "each", "/s", over=name, under=smallest, least=0.8)
          for name in others),
        *(Metric(f"  {name}: {title}", key, unit, over=name, under=None) for name in arms
          for title, key, unit in (("records", "scaling", "/s"),
                                   ("% of the quota used", "used", "")))], rounds=3)]
