"""inotify: the delay of an event, and the cost of watches for appends, compared with 0.3.0."""

import contextlib
import ctypes
import os
import random
import select
import sys
import time

from sides import TOUCH_LIMIT_S, Failed, Mount, Topicfs, call

RELEASE = "build/optimized/fd1a0434/build/topicfs"  # see packaging/mk/test.mk
IN_MODIFY = 2
EVENTS = 100


@contextlib.contextmanager
def watching(*paths):
    libc = ctypes.CDLL(None, use_errno=True)
    fd = libc.inotify_init1(os.O_CLOEXEC)
    try:
        for path in paths:
            if libc.inotify_add_watch(fd, path.encode(), IN_MODIFY) < 0:
                raise Failed(f"cannot watch {path}: {os.strerror(ctypes.get_errno())}")
        yield fd
    finally:
        os.close(fd)


def print_delays(path):
    """The writer has its own inode, so every event comes from the broker. The pauses spread the
    appends over the interval in which the broker coalesces events."""
    with watching(path) as fd, open(path, "ab", buffering=0) as out:
        for _ in range(EVENTS):
            time.sleep(random.uniform(0, 0.06))
            began = time.monotonic_ns()
            out.write(b"x\n")
            if not select.select([fd], [], [], 5)[0]:
                sys.exit("no event")
            print(time.monotonic_ns() - began)
            os.read(fd, 4096)


@contextlib.contextmanager
def new_topic(side):
    side.check()
    pattern = side.fresh()
    try:
        yield pattern
    finally:
        side.drop(pattern)


def delays(bench):
    with new_topic(bench.sides["topicfs"]) as pattern:
        code, out, err = call([sys.executable, __file__, pattern.format(0)], TOUCH_LIMIT_S)
    if code:
        raise Failed(err.strip())
    times = sorted(map(int, out.split()))
    return {"typical": times[EVENTS // 2], "longest": times[-1]}


def append_arms(bench, *names):
    def run(side):
        with new_topic(bench.sides[side]) as pattern, watching(*map(pattern.format, names)):
            return bench.client("append", "--path", pattern, "--seconds", bench.seconds)

    return {side: lambda side=side: run(side) for side in ("0.3.0", "topicfs")}


def sides(bench):
    argv = bench.broker_argv("0.3.0-mnt", "0.3.0-data", os.path.abspath(RELEASE))
    mount = Mount(argv, bench.sub("0.3.0-mnt"), bench.sub("0.3.0.log"))
    bench.mounts.append(mount)
    return {"0.3.0": Topicfs(bench, "0.3.0", mount, "0.3.0-data")}


def rows(bench, row, metric):
    def rate(title):
        return [metric(title, "rate", "/s", under="0.3.0", least=0.95)]

    delay = [
        metric("inotify event, median", "typical", "ns", under=None),
        metric("inotify event, longest", "longest", "ns", under=None, limit=100e6),
    ]
    return [
        row("inotify-delay", "inotify", {"topicfs": lambda: delays(bench)}, delay, rounds=3),
        row("inotify-none", "inotify", append_arms(bench), rate("append 100 B, no watch")),
        row("inotify-append", "inotify", append_arms(bench, "0", "all", ""),
            rate("append 100 B, three watches")),
    ]


if __name__ == "__main__":
    print_delays(sys.argv[1])
