#!/usr/bin/env python3
# flags: thin
# order=key and the header deliver-at decide when a record becomes available.
from queues import *


def delayed(value, at, key=None):
    return {"key": key, "value": value, "headers": {"deliver-at": at}}


def one_record_per_key():
    make_topic("k")
    make_queue("k", "order=key")
    append_json("k/0", delayed("later", "2999-01-01T00:00:00Z", "a"),
                *({"key": v[0], "value": v} for v in ("a1", "a2", "b1")), {"value": "free"})
    with Worker("k", "k", "records=9") as w:
        a1, *others = w.read()
        assert_eq(["a1", "b1", "free"], [r["value"] for r in (a1, *others)])
        assert_eq({"leased": 3, "delayed": 1, "blocked": 1}, depth("k"))
        ack("k", "release", a1)
        ack("k", "accept", w.take("a1"))
        ack("k", "release", w.take("a2"), "delay.ms=600000")
        append_json("k/0", {"key": "a", "value": "a3"})
        w.assert_idle()
        put("k/config", "order=none")
        w.take("a3")


def delays():
    make_topic("t")
    make_queue("q")
    due = int(time.time() * 1000) + 100
    append_json("t/0", delayed("soon", str(due)), delayed("never", "2999-01-01 00:00:00.5+01:00"),
                delayed("past", "2001-01-01t00:00:00z"), delayed("invalid", "tomorrow"),
                delayed("microseconds", str(due * 1000)))
    with Worker("q") as w:
        got = {w.take()["value"]: time.time() * 1000 for _ in range(4)}
        assert_eq({"soon", "past", "invalid", "microseconds"}, set(got))
        assert got["soon"] >= due
        w.assert_idle()
    assert_eq([{"TOPIC": "t", "PARTITION": "0", "COMMITTED": "1", "END": "5", "LAG": "1",
                "OWNER": "-", "AVAILABLE": "0", "LEASED": "0", "DELAYED": "1", "BLOCKED": "0",
                "DEAD": "0", "AGE_MS": "0"}], lag("q"))
    assert_errors_line("EINVAL .*groups/q: t 0 3 is delivered at once, because its deliver-at")
    append_json("t/0", {"value": "old", "timestamp": due - 60000})
    assert state("q")["queue"]["age_ms"] >= 60000
    with open(MNT + "/metrics", encoding="utf-8") as f:
        metrics = f.read()
    for name, value in (("queue_available", 1), ("queue_delayed", 1), ("group_lag", 2)):
        assert f'topicfs_{name}_records{{group="q",topic="t",partition="0"}} {value}\n' in metrics


with Broker():
    one_record_per_key()
    delays()
