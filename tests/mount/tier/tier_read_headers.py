#!/usr/bin/env python3
"""A cold read completes although the records that it covers are larger than the cache. Their values
are short and their headers are long, so one read of the partition file spans many blocks."""
import glob
import json
import os

from openmetrics import read_metrics
from t import CASE_DIR, DATA, MNT, Broker, Child, append, assert_eq, make_topic, opened, wait_until

STORE = f"{CASE_DIR}/store"
CNT, HEADER_BYTES = 800, 50_000
WANTED = b"".join(b"%09d\n" % n for n in range(CNT))


def read(name, pos):
    with opened(f"{MNT}/topics/t/{name}", os.O_RDONLY) as fd:
        assert_eq(len(WANTED), os.fstat(fd).st_size)
        return os.pread(fd, len(WANTED), pos)


def get_cnt():
    return read_metrics(MNT)[0]['topicfs_remote_requests_total{kind="get"}']


os.mkdir(STORE)
with Broker("--set", f"remote.storage.url=file://{STORE}",
            "--set", "log.retention.check.interval.ms=10"):
    make_topic("t", 1, "retention.ms=-1")
    for number in range(CNT):
        append("t/0.json", json.dumps({"value": f"{number:09}",
                                       "headers": {"h": "x" * HEADER_BYTES}}).encode() + b"\n")
    append("t/config", b"remote.storage.enable=true\nlocal.retention.ms=1\n")
    wait_until(lambda: all(int(os.path.basename(path)[:20]) >= CNT
                           for path in glob.glob(f"{DATA}/t-0/*.meta")), 30, "eviction")
    for file, start in ("0", 0), ("0", 15), (f"0@0..{CNT}", 15):
        before = get_cnt()
        assert WANTED[start:] == Child(lambda: read(file, start)).result(20), f"{file} at {start}"
        # A block has about 1 MiB.
        assert get_cnt() - before < 3 * (CNT * HEADER_BYTES >> 20), "blocks are downloaded again"
