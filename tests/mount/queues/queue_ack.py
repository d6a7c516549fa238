#!/usr/bin/env python3
# flags: follower remote thin
# `ack` and `receive`: tokens, holders, ranges, expiry, backoff, dead letters and bad input.
from queues import *


def an_ended_lease_cannot_touch_a_newer_one():
    append("t/0", b"a\n")
    with Worker("q", request="lease.ms=1") as short, Worker("q", request="") as w:
        old = short.take("a")
        new = w.take("a")
    for verb in ("accept", "release", "renew", "reject"):
        assert_errno("ESTALE", ack, "q", verb, old)
    assert_errno("ESTALE", put, "q/ack", "accept t 0 0")
    assert_eq({"leased": 1}, depth("q"))
    ack("q", "renew", new, "delay.ms=1")
    wait_until(lambda: depth("q") == {"available": 1})
    with Worker("q") as w:
        third = w.take("a")
        assert_eq(3, third["deliveries"])
        assert_errno("ESTALE", Child(put, "q/ack", "accept t 0 0").result)
        for _ in range(2):
            ack("q", "accept", third)


def a_bad_line_changes_nothing():
    append("t/0", b"1\n2\n3\n")
    append("t/1", b"4\n")
    with Worker("q", request="records=9 partitions=0 holder=h") as w:
        assert_eq(["1", "2", "3"], [r["value"] for r in w.read()])
        w.assert_idle()
        for line in ("topic=t records=0", "records=1", "topic=t format=xml", "topic=t\ntopic=t"):
            assert_errno("EINVAL", os.write, w.fd, line.encode())
        for line in ("topic=none", "topic=t partitions=2"):
            assert_errno("ENOENT", os.write, w.fd, line.encode())
    for name, line in (("EINVAL", "finish t 0 2"), ("EINVAL", "accept t 0 2..2"),
                       ("EINVAL", "accept t 0 2 lease=1"), ("EINVAL", "release t 0 2 delay.ms=-1"),
                       ("EINVAL", "accept t 0 2 delay.ms=1"), ("EINVAL", "accept t 0 0..9999999"),
                       ("ENOENT", "accept none 0 2"), ("ESTALE", "accept t 0 2 holder=other")):
        assert_errno(name, put, "q/ack", "accept t 0 1 holder=h\n" + line)
        assert_eq({"available": 1, "leased": 3}, depth("q"), line)
    assert_errors_line("EINVAL .*line 2: \"finish\" is not a valid verb")
    put("q/ack", "\ufeffaccept t 0 1..3 holder=h\r\n\r\nrelease holder=h delay.ms=600000\r\n")
    assert_eq({"available": 1, "delayed": 1}, depth("q"))


def batches_carry_binary_records():
    append_json("b/0", {"key_base64": "/w==", "value_base64": "AP8K"}, {"value": "x" * 300})
    with Worker("q", "b", "records=9 format=batch") as w:
        frame = os.read(w.fd, 4096)
        line, batch = frame.split(b"\n", 1)
        *numbers, token, length = line.decode().split()
        assert_eq((["0", "0", "2", "1"], len(batch)), (numbers, int(length)))
        append("copy/0.batch", batch)
        assert_eq([r | {"topic": "copy"} for r in records("b/0.json")], records("copy/0.json"))
        put("q/ack", f"accept b 0 0 lease={token}\nrelease b 0 1 lease={token}")
        os.write(w.fd, b"topic=b")
        assert_eq(2, json.loads(os.read(w.fd, 100) + os.read(w.fd, 4096))["deliveries"])


def each_failed_record_gets_one_dead_letter():
    make_queue("d", "max.deliveries=2", "max.poll.records=3")
    append("jobs/0", b"fails\nbad\nworse\ngood\n")
    with Worker("d", "jobs") as w:
        fails, bad, _ = w.read()
        ack("d", "reject", bad, "reason=no such customer")
        put("d/reject", "jobs 0 2 unknown")
        assert_eq(2, len(records("d.dlq/all.json")))
        ack("d", "release", fails)
        ack("d", "release", w.take("fails"))
        w.take("good")
        w.assert_idle()
    wait_until(lambda: depth("d") == {"dead_lettered": 3})
    assert_eq([("bad", "no such customer", "1"), ("worse", "unknown", "1"),
               ("fails", "delivered 2 times without a commit", "2")],
              [(r["value"], r["headers"]["dlq.reason"], r["headers"]["dlq.deliveries"])
               for r in records("d.dlq/all.json")])
    assert_eq(4, committed("d", "jobs"))


def leases_are_limited_and_a_backoff_holds_up_no_other_record():
    make_queue("l", "max.leases=2", "redelivery.backoff.ms=600000")
    with Worker("l", "jobs", "records=9") as w:
        first, _ = w.read()
        w.assert_idle()
        ack("l", "release", first)
        w.take("worse")
    assert_eq({"available": 1, "leased": 2, "delayed": 1}, depth("l"))


with Broker():
    make_topic("t", 2)
    for name in ("b", "copy", "jobs"):
        make_topic(name)
    make_queue("q")
    an_ended_lease_cannot_touch_a_newer_one()
    a_bad_line_changes_nothing()
    batches_carry_binary_records()
    each_failed_record_gets_one_dead_letter()
    leases_are_limited_and_a_backoff_holds_up_no_other_record()
