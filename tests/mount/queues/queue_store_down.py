#!/usr/bin/env python3
# flags: slow timeout=120
# Records in an unreachable object store do not block a queue's local records, unless their keys are
# needed. The stall is visible, and they are delivered when the store is back.
from openmetrics import read_metrics
from queues import *

STORE = f"{CASE_DIR}/store"
FILLER = b"x" * 2000 + b"\n"


def is_stalled(name, topic_name="t"):
    labels = f'group="{name}",topic="{topic_name}",partition="0"'
    return read_metrics(MNT)[0][f"topicfs_queue_stalled{{{labels}}}"]


def fill(name):
    make_topic(name, 1, "remote.storage.enable=true", "remote.upload.interval.ms=20",
               "segment.bytes=1024")
    append(f"{name}/after/1h", b"later\n")
    append(f"{name}/0", b"old\n")
    append(f"{name}/0", FILLER)


def evict(name):
    configure(name, "local.retention.bytes=0")
    wait_until(lambda: int(re.search(rb"local_bytes=(\d+)", read(f"{name}/status"))[1]) < 1024, 60,
               what="eviction")


allow_log("bucket|store|snapshot|upload")
expect_log("cannot read t 0 at offset 0")
os.mkdir(STORE)
with Broker("--set", f"remote.storage.url=file://{STORE}", "--set", "request.timeout.ms=2000",
            "--set", "log.retention.check.interval.ms=20") as broker:
    fill("t")
    fill("u")
    make_queue("q", "commit=manual")
    make_queue("scanned", "commit=manual")
    make_queue("ordered", "commit=manual", "order=key")
    with Worker("q") as w:
        w.take("old")
        ack("q", "accept", w.take())
    evict("t")
    broker.stop()
    os.rename(STORE, STORE + ".away")
    broker.start()

    append("t/0", b"fresh\n")
    with Worker("q") as w, Worker("ordered") as ordered:
        assert w.is_readable(30000)
        ack("q", "accept", w.take("fresh"))
        for name, worker in (("q", w), ("ordered", ordered)):
            wait_until(lambda name=name: is_stalled(name), 30)
            worker.assert_idle()
            assert int(lag(name)[0]["AGE_MS"]) > 0
        with open(f"{MNT}/errors", encoding="utf-8") as errors:
            assert re.search("groups/q.*cannot read t 0 at offset 0", errors.read())
        os.rename(STORE + ".away", STORE)
        ack("q", "accept", w.take("old"))
        ordered.take("old")
        w.assert_idle()
        assert_eq((0, "0", {"delayed": 1}), (is_stalled("q"), lag("q")[0]["AGE_MS"], depth("q")))

    # This queue has scanned its records while they were still local.
    with Worker("scanned", "u") as w:
        wait_until(lambda: depth("scanned") == {"available": 2, "delayed": 1})
        evict("u")
        os.rename(STORE, STORE + ".away")
        append("u/0", b"fresh\n")
        w.take("fresh")
        assert is_stalled("scanned", "u")
        os.rename(STORE + ".away", STORE)
        assert_eq({1, 2}, {w.take()["offset"], w.take()["offset"]})
        assert not is_stalled("scanned", "u")
