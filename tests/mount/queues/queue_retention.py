#!/usr/bin/env python3
# flags: slow timeout=120
# A queue counts the records that retention deletes, and checks delays against retention. A purge
# is not a loss.
from health import await_clear, await_problem
from openmetrics import read_metrics
from queues import *
from web import Web, refused


def lost():
    return read_metrics(MNT)[0][
        'topicfs_queue_lost_records_total{group="q",topic="t",partition="0"}']


expect_log("retention may delete t 0 0 before its delay ends")
expect_log("retention may delete u 0 0 before its delay ends")
expect_log("retention deleted 2 unacknowledged records")
with Broker("--set", "log.retention.check.interval.ms=20"), Web() as web:
    make_topic("t", 1, "retention.ms=3600000")
    make_queue("q")
    append_json("t/0", {"value": "old", "timestamp": int(time.time() - 600) * 1000},
                {"value": "done"}, {"value": "waiting"})
    with Worker("q", request="holder=h lease.ms=600000") as w:
        old = w.take("old")
        assert_errno("ERANGE", ack, "q", "release", old, "delay.ms=3600001")
        assert_errno("ERANGE", put, "q/ack", "release holder=h delay.ms=3600001")
        entry = {name: old[name] for name in ("topic", "partition", "offset", "lease")}
        refused(400, web.post("consumer-groups/q/ack", {
            "acks": [entry | {"action": "release", "delay_ms": 3600001}]}), "retention.ms")
        ack("q", "release", old, "delay.ms=3600000")
        ack("q", "accept", w.take("done"))
    assert_eq(0, lost())
    configure("t", "retention.ms=1")
    wait_until(lambda: lost() == 2, 30)
    await_problem("queue-lost-records", "groups/q", "deleted 2 unprocessed records of topics/t;")
    put("q/config", "max.poll.interval.ms=100\n")
    await_clear("queue-lost-records")

    configure("t", "retention.ms=-1")
    append("t/after/1h", b"delayed\n")
    append("t/0", b"available\n")
    put("q/seek", "t latest")
    assert_eq(({}, 2), (depth("q"), lost()))
    append("t/0", b"new\n")
    with Worker("q") as w:
        w.take("new")

    make_topic("u", 1, "retention.ms=3600000")
    make_queue("r")
    due = str(int(time.time() + 7200) * 1000)
    append_json("u/0", {"value": "late", "headers": {"deliver-at": due}}, {"value": "now"})
    assert '"now"' in get("r/topics/u@take=1,wait=10s")
    assert_errors_line(" ERANGE .*retention may delete u 0 0 before its delay ends")
