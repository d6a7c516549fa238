#!/usr/bin/env python3
# flags: slow
"""A read of a cold partition file is complete across blocks, ranges and tiers, on every mount."""
import glob
import os

from t import (CASE_DIR, DATA, MNT, Broker, append, assert_eq, configure, make_topic, opened,
               wait_until)
from three import BucketMount, Mount, free_ports

STORE = f"{CASE_DIR}/store"
URL = f"file://{STORE}"
NAMES = "start", "middle", "far-start", "far-middle"


def add(first, cnt):
    text = b"".join(b"%099d\n" % n for n in range(first, first + cnt))
    for name in NAMES:
        append(f"{name}/0", text)
    return text


def is_evicted(end):
    return all(int(os.path.basename(path)[:20]) >= end
               for name in NAMES for path in glob.glob(f"{DATA}/{name}-0/*.meta"))


def check(root, prefix, wanted):
    """Each topic is read once, so that nothing is cached."""
    with opened(f"{root}/topics/{prefix}start/0", os.O_RDONLY) as fd:
        for pos in range(0, len(wanted), 1 << 20):
            assert wanted[pos:pos + (1 << 20)] == os.read(fd, 1 << 20), f"{root} at {pos}"
    with opened(f"{root}/topics/{prefix}middle/0", os.O_RDONLY) as fd:
        for pos, size in (900, 2000), (1000000, 100000), (50, 4 << 20):
            got = os.pread(fd, size, pos)
            assert_eq(len(wanted[pos:pos + size]), len(got), f"{root} at {pos}")
            assert wanted[pos:pos + size] == got


os.mkdir(STORE)
ports = free_ports(1)
with Broker("--set", f"remote.storage.url={URL}", "--set", "log.retention.check.interval.ms=10",
            "--set", "remote.snapshot.interval.ms=10", "--listen", f"127.0.0.1:{ports[0]}"):
    for each in NAMES:
        make_topic(each, 1, "remote.storage.enable=true", "local.retention.ms=1", "retention.ms=-1")
    cold = b""
    for lines in 10, 10, 10, 22000:
        cold += add(len(cold) // 100, lines)
        wait_until(lambda: is_evicted(len(cold) // 100), what="eviction")
    for each in NAMES:
        configure(each, "remote.storage.enable=false")
    both = cold + add(len(cold) // 100, 10)
    check(MNT, "", both)
    with Mount("client", ports) as client:
        check(client.mnt, "far-", both)
    with BucketMount("history", URL, "--set", "remote.snapshot.interval.ms=10") as history:
        wait_until(lambda: all(os.path.getsize(history.path(f"topics/{name}/0")) == len(cold)
                               for name in NAMES))
        check(history.mnt, "", cold)
