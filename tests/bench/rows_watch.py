"""inotify: the delay of an event."""

import contextlib
import ctypes
import os
import random
import select
import sys
import time

from sides import TOUCH_LIMIT_S, Failed, call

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


def rows(bench, row, metric):
    delay = [
        metric("inotify event, median", "typical", "ns", under=None),
        metric("inotify event, longest", "longest", "ns", under=None, limit=100e6),
    ]
    return [row("inotify-delay", "inotify", {"topicfs": lambda: delays(bench)}, delay, rounds=3)]


if __name__ == "__main__":
    print_delays(sys.argv[1])
