#!/usr/bin/env python3
# flags: slow
"""A standalone broker evicts the records of a committed transaction, and a crash right afterwards
neither loses nor duplicates them."""
from t import *

STORE, ID = f"{CASE_DIR}/store", f"{MNT}/transactions/pay"
TIERED = ("remote.storage.enable=true", "segment.bytes=1024", "local.retention.bytes=0")


def is_evicted(name):
    return int(re.search(rb" local_bytes=(\d+)", read(f"{name}/status"))[1]) < 1024


def commit(line):
    with opened(f"{ID}/control", os.O_RDWR) as control:
        os.write(control, b"begin")
        for name in ("tiered", "plain"):
            with opened(f"{ID}/topics/{name}/0", os.O_WRONLY | os.O_APPEND) as fd:
                os.write(fd, line)
        os.write(control, b"commit")


os.mkdir(STORE)
with Broker("--set", f"remote.storage.url=file://{STORE}",
            "--set", "log.retention.check.interval.ms=10") as broker:
    make_topic("plain")
    make_topic("tiered", 1, *TIERED)
    os.mkdir(ID)
    lines = [b"%02000d\n" % i for i in range(3)]
    for cnt, each in enumerate(lines, 1):
        commit(each)
        wait_until(lambda: is_evicted("tiered"), what="eviction")
        broker.kill()
        broker.start()
        for topic_name in ("tiered", "plain"):
            assert_eq(b"".join(lines[:cnt]), read(f"{topic_name}/0"))
