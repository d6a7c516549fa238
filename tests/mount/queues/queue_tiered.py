#!/usr/bin/env python3
# flags: slow timeout=120
# A queue delivers evicted records from the object store, also after a restart, and makes dead
# letters of them. It serves every partition of a wide topic.
from queues import *

STORE = f"{CASE_DIR}/store"
TIERED = ("remote.storage.enable=true", "remote.upload.interval.ms=20", "segment.bytes=1024",
          "local.retention.bytes=0")


def value(partition, offset):
    return f"{partition} {offset} " + "x" * 600


def fill(name, partitions, cnt):
    make_topic(name, partitions, *TIERED)
    for partition in range(partitions):
        for first in range(0, cnt, 4):
            append(f"{name}/{partition}",
                   "".join(value(partition, first + i) + "\n" for i in range(4)).encode())
    wait_until(lambda: all(int(size) < 1024 for size in
                           re.findall(rb"local_bytes=(\d+)", read(f"{name}/status"))), 60,
               what="eviction")


def drain(name, worker, wanted):
    got = []
    while len(got) < len(wanted):
        for record in worker.read():
            got.append(record["value"])
            ack(name, "accept", record)
    assert_eq(sorted(wanted), sorted(got))
    worker.assert_idle()


os.mkdir(STORE)
with Broker("--set", f"remote.storage.url=file://{STORE}",
            "--set", "log.retention.check.interval.ms=20") as broker:
    fill("t", 1, 40)
    fill("wide", 100, 8)
    make_queue("q", "commit=manual")
    with Worker("q") as w:
        w.take(value(0, 0))
        ack("q", "accept", w.take(value(0, 1)))
        ack("q", "reject", w.take(value(0, 2)))
    broker.restart()
    assert_eq([value(0, offset) for offset in (0, *range(3, 40))],
              run(TOPICFS, "file", DATA, "cat", "groups/q/topics/t@peek").decode().splitlines())
    with Worker("q") as w:
        drain("q", w, [value(0, offset) for offset in (0, *range(3, 40))])
    assert_eq((40, value(0, 2) + "\n"), (committed("q", "t"), read("q.dlq/0").decode()))

    for name, request in (("stream", None), ("receiver", "records=50")):
        broker.restart()
        make_queue(name, "commit=manual")
        with Worker(name, "wide", request) as w:
            drain(name, w, [value(p, offset) for p in range(100) for offset in range(8)])
        assert_eq(["8"] * 100, [row["COMMITTED"] for row in lag(name)])
