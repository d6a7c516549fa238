#!/usr/bin/env python3
"""HTTP clients receive and acknowledge a queue's records, and the API and top show its depth."""
import concurrent.futures

from t import *
from web import *


def receive(client=None, **fields):
    answer = (client or web).post("consumer-groups/q/receive", {"topic": "jobs"} | fields)
    assert_eq(200, answer.status, f"{answer!r}")
    return answer.json["messages"]


def entry(message, **fields):
    return {name: message[name] for name in ("topic", "partition", "offset", "lease")} | fields


def ack(*entries):
    return web.post("consumer-groups/q/ack", {"acks": entries})


with Broker(), Web() as web:
    make_topic("jobs")
    make_group("q", "mode=queue", "redelivery.backoff.ms=0")
    make_group("plain")
    assert_eq([], receive(timeout=0))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(receive, web.another(None))
        append("jobs/0", b"a\nb\nc\nd\n")
        a, = waiting.result()
    b, c = receive(max_messages=2)
    assert_eq([("a", 1), ("b", 1), ("c", 1)], [(m["value"], m["deliveries"]) for m in (a, b, c)])

    append("jobs/after/1h", b"later\n")
    row, = web.get("consumer-groups/q").json["lag"]
    assert_eq((5, 1, 3, 1), (row["lag"], row["available"], row["leased"], row["delayed"]))
    shown = run(TOPICFS, "top", "--count", "1", MNT).decode()
    assert re.search(r"LEASED +DELAYED +AGE s\nq +5 +3 +1 +\d", shown), shown

    refused(409, ack(entry(a), entry(b, lease=a["lease"])))
    refused(400, ack(entry(a), entry(b, lease=b["lease"] + "\naccept jobs 0 2")), "control char")
    refused(400, ack(entry(a, action="finish")), "action must be")
    refused(400, ack({"topic": "jobs"}), "are required")
    refused(400, web.post("consumer-groups/q/receive", {"topic": "jobs records=9"}), "a space")
    refused(404, web.post("consumer-groups/q/receive", {"topic": "missing"}))
    refused(409, web.post("consumer-groups/plain/receive", {"topic": "jobs"}), "queue")
    assert_eq(3, state("q")["queue"]["leased"])

    assert_eq(204, ack(entry(a), entry(b, action="release"),
                       entry(c, action="reject", reason="no such\nuser")).status)
    assert_eq(204, ack(entry(a)).status)
    letter, = records("q.dlq/0@0..1.json")
    assert_eq(("c", "no such user"), (letter["value"], letter["headers"]["dlq.reason"]))
    d, again = sorted(receive(max_messages=9, lease_ms=1), key=lambda m: m["deliveries"])
    assert_eq([("d", 1), ("b", 2)], [(m["value"], m["deliveries"]) for m in (d, again)])
    expired, = receive()
    assert_eq(("b", 3), (expired["value"], expired["deliveries"]))
    refused(409, ack(entry(again, action="renew")))

    make_topic("mails")
    make_group("once", "mode=queue", "max.deliveries=1")
    append("mails/0", b"a\n")
    mail, = web.post("consumer-groups/once/receive", {"topic": "mails"}).json["messages"]
    web.post("consumer-groups/once/ack", {"acks": [entry(mail, action="release", reason="busy")]})
    wait_until(lambda: state("once")["queue"]["dead_lettered"])
    assert_eq("busy", records("once.dlq/0.json")[0]["headers"]["dlq.reason"])

    append("jobs/0", b"x" * 600000 + b"\n")
    assert_eq({1, 600000}, {len(m["value"]) for m in receive() + receive()})
