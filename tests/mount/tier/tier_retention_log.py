#!/usr/bin/env python3
# flags: slow timeout=120
# The log counts each record that retention deletes from a tiered topic once, with the reason,
# whichever tiers had it. Local retention and delete-records are not counted.
from buckets import *

STORE = f"{CASE_DIR}/store"
LINE, CNT = b"x" * 99 + b"\n", 100
AGE, SIZE = "older than retention.ms", "exceeded retention.bytes"


def total(name, field):
    return sum(map(int, re.findall(rf" {field}=(\d+)", read(f"{name}/status").decode())))


def fill(name, *settings):
    make_topic(name, 2, "remote.storage.enable=true", "remote.upload.interval.ms=1",
               "segment.bytes=1024", "retention.ms=-1", *settings)
    for partition in 0, 1, 0, 1:
        append(f"{name}/{partition}", LINE * CNT)
        wait_until(lambda: not total(name, "upload_lag_bytes"), 30)


def logged(name, reason=""):
    with open(LOG, encoding="utf-8") as log:
        found = re.findall(rf" {name}: retention deleted (\d+) records, (\d+) bytes: .*{reason}",
                           log.read())
    return sum(int(cnt) for cnt, _ in found), sum(int(size) for _, size in found)


def is_logged(name, reason):
    cnt = total(name, "start")
    return cnt >= 2 * CNT and logged(name) == logged(name, reason) == (cnt, cnt * len(LINE))


os.mkdir(STORE)
with Broker(*as_options(f"remote.storage.url=file://{STORE}",
                        "log.retention.check.interval.ms=20")):
    for each in "kept", "cold-age", "cold-size":
        fill(each, "local.retention.bytes=1")
        wait_until(lambda name=each: total(name, "local_bytes") < 3 * CNT * len(LINE), 30)
    with opened(f"{MNT}/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"delete-records kept 0 150\n")
    for each in "hot-age", "hot-size":
        fill(each, "local.retention.bytes=-1", "local.retention.ms=-1")
    for tier in "cold", "hot":
        configure(f"{tier}-age", "retention.ms=1")
        configure(f"{tier}-size", "retention.bytes=1")
    for each in ("cold-age", AGE), ("cold-size", SIZE), ("hot-age", AGE), ("hot-size", SIZE):
        wait_until(lambda case=each: is_logged(*case), 30, f"the log has {each}")
    assert_eq((150, (0, 0)), (total("kept", "start"), logged("kept")))
