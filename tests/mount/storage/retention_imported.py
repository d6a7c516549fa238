#!/usr/bin/env python3
# flags: follower thin
# Records with old timestamps stay for retention.ms after their append, also across a restart and in
# a tiered topic, whatever its local limits are.
from buckets import *

STORE = f"{CASE_DIR}/store"
OLD = json.dumps({"value": "x" * 2000, "timestamp": int(time.time() - 30 * 86400) * 1000}) + "\n"
TOPICS = "plain", "tiered", "aged", "sized"


def start(name):
    return int(re.search(rb" start=(\d+)", read(f"{name}/status"))[1])


def assert_kept():
    for _ in range(2):
        before = start("clock")
        append("clock/0", b"tick\n")
        wait_until(lambda offset=before: start("clock") > offset, 30)
    assert_eq([3] * len(TOPICS), [read(f"{name}/0").count(b"\n") for name in TOPICS])


os.mkdir(STORE)
with Broker(*as_options(f"remote.storage.url=file://{STORE}",
                        "log.retention.check.interval.ms=20")) as broker:
    make_topic("clock", 1, "retention.ms=100")
    make_topic("plain", 1, "segment.bytes=1024")
    for each, local in (("tiered", "ms=-2"), ("aged", "ms=1"), ("sized", "bytes=1")):
        make_topic(each, 1, "segment.bytes=1024", "remote.storage.enable=true",
                   "remote.upload.interval.ms=1", f"local.retention.{local}")
    for each in TOPICS * 3:
        append(f"{each}/0.json", OLD.encode())
        if each != "plain":
            wait_until(lambda name=each: b" upload_lag_bytes=0" in read(f"{name}/status"), 30)
    assert_kept()
    broker.restart()
    assert_kept()
    for each in TOPICS:
        configure(each, "retention.ms=1")
        wait_until(lambda name=each: start(name) == 3, 30)
