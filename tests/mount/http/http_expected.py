#!/usr/bin/env python3
# With expected_offset, messages are stored only at that offset. Both conflicts give 409.
from t import *
from web import *


def publish(query, body, **headers):
    return web.post(f"topics/t/messages?{query}", body, **headers)


with Broker(), Web() as web:
    make_topic("t", 2)
    answer = publish("partition=1&expected_offset=0", {"key": "k", "value": "a"})
    assert_eq(0, answer.json["offset"])
    answer = publish("partition=1&expected_offset=1", "b\nc\n", **{"Content-Type": "text/plain"})
    assert_eq([(1, 1), (1, 2)], [(r["partition"], r["offset"]) for r in answer.json["results"]])
    for offset, err in (2, "EEXIST"), (4, "ERANGE"):
        problem = refused(409, publish(f"partition=1&expected_offset={offset}", {"value": "x"}),
                          f"offset {offset} is")
        assert_eq((err, "not_done"), (problem["errno"], problem["outcome"]))
    for query in "expected_offset=3", "partition=1", "partition=1&expected_offset=-1":
        refused(400, publish(query, {"value": "x"}), "expected_offset")
    refused(404, publish("partition=2&expected_offset=0", {"value": "x"}))
    mixed = [{"value": "x"}, {"value": "y", "partition": 0}]
    refused(400, publish("partition=1&expected_offset=3", mixed), "message 2: partition 0")
    refused(413, publish("partition=1&expected_offset=3", [{"value": "x" * 600000}] * 2), "at most")
    assert_eq((b"", b"a\nb\nc\n"), (read("t/0"), read("t/1")))
