#!/usr/bin/env python3
# flags: slow
# A record that compaction removes leaves the queue, whether it is unread, available, released,
# blocked or leased.
from queues import *


def write(*keys):
    append_json("t/0", *({"key": key, "value": key + "x" * 600} for key in keys))


def drain(name, worker, wanted):
    for offset in wanted:
        record = worker.take()
        assert_eq(offset, record["offset"], name)
        ack(name, "accept", record)
    worker.assert_idle()


with Broker("--set", "log.cleaner.backoff.ms=20") as broker:
    make_topic("t", 1, "segment.bytes=1024", "cleanup.policy=compact",
               "min.cleanable.dirty.ratio=0", "min.compaction.lag.ms=3600000")
    write(*"abcade")
    make_queue("unread")
    make_queue("q", "commit=manual", "order=key")
    with Worker("q") as w:
        accepted, rejected, released = w.take(), w.take(), w.take()
        ack("q", "release", released)
        assert_eq({"available": 3, "leased": 2, "blocked": 1}, depth("q"))
        write(*"abcd")
        write(*"yz")
        configure("t", "min.compaction.lag.ms=0")
        wait_until(lambda: records("t/0.json")[0]["offset"] == 5, what="compaction")
        assert_eq(read("t/0.json"), run("cat", group("q/topics/t@peek.json")))
        ack("q", "accept", accepted)
        ack("q", "reject", rejected)
        drain("q", w, range(5, 12))
    assert_eq(({}, 12), (depth("q"), committed("q", "t")))
    with Worker("unread") as w:
        drain("unread", w, range(5, 12))
    broker.restart()
    for name in ("q", "unread"):
        assert_eq(({}, 12), (depth(name), committed(name, "t")))
