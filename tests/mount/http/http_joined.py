#!/usr/bin/env python3
# flags: slow
# Concurrent requests are combined into one write. Each request gets its own result or error, and a
# rejected request stores nothing. A full disk and too few replicas have their own status codes.
import threading

from t import *
from web import *

CLIENTS = 12
EACH = 60
MESSAGES = "topics/t/messages"


def publish(client, number, what, found):
    """Every third message is invalid in some way."""
    for i in range(EACH):
        name = f"{number}-{i}"
        bad = what(name)
        if i % 3 == 2:
            found[name] = client.post(MESSAGES, bad)
        elif i % 3:
            found[name] = client.post(MESSAGES, {"key": name, "value": name, "headers": {"n": "1"}})
        else:
            found[name] = client.post(MESSAGES, {"value": name})


def run_all(what, status, why):
    clients = [web.another() for _ in range(CLIENTS)]
    found = {}
    threads = [threading.Thread(target=publish, args=(c, f"{status}-{n}", what, found))
               for n, c in enumerate(clients)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert_eq(CLIENTS * EACH, len(found), "answers")
    stored = {r["value"]: (r["partition"], r["offset"]) for r in records("t/all.json")}
    for name, answer in found.items():
        if int(name.rsplit("-", 1)[1]) % 3 == 2:
            refused(status, answer, why)
            assert name not in stored, name
        else:
            assert_eq(201, answer.status, f"{name}: {answer!r}")
            assert_eq(stored[name], (answer.json["partition"], answer.json["offset"]), name)


with Broker() as broker, Web() as web:
    make_topic("t", 3, "max.message.bytes=1000")
    run_all(lambda name: {"value": name + "x" * 2000}, 413, "max.message.bytes")
    run_all(lambda name: {"key": name, "value": name, "timestamp": "soon"}, 400, "timestamp")
    run_all(lambda name: {"value": name, "partition": 3}, 400, "no partition 3")
    configure("t", "min.insync.replicas=2")
    answer = web.post(MESSAGES, {"value": "x"})
    refused(503, answer, "min.insync.replicas")
    assert_eq("1", answer.headers["Retry-After"])
    configure("t", "min.insync.replicas=")
    assert_eq(201, web.post(MESSAGES, {"value": "x"}).status)

allow_log("reserve")
with Broker("--set", "disk.reserve.bytes=4611686018427387904"), Web() as web:
    refused(507, web.post(MESSAGES, {"value": "x"}))
    assert_eq(200, web.get(MESSAGES + "?from=-1").status)
