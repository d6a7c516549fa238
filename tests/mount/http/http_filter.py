#!/usr/bin/env python3
# `filter` selects records in reads and event streams. A stream with `to` ends, reports its
# progress, and can be continued from any event.
import json
from urllib.parse import urlencode

from t import Broker, append, assert_eq, make_topic
from web import API, Web, refused

RECORDS = [
    {"key": "anna", "value": {"n": 1, "items": [{"p": 5}, {"p": 50}], "note": "ÄRGER"}},
    {"key": "ben", "value": {"n": 9007199254740993, "a b": None}, "headers": {"h": "7"}},
    {"key": '{"id":3}', "value": '{"n":-0.25e1,"s":"\\u00e9\\"x","ok":true}'},
    {"value": "Plain", "headers": [{"name": "h", "value": "1"}, {"name": "h", "value": "2"}]},
    {"key": "gone", "value": None, "headers": [{"name": "trace", "value": None}]},
    {
        "key_base64": "/w==",
        "value_base64": "/w==",
        "headers": [{"name": "trace", "value_base64": "/w=="}],
    },
]
MATCHES = {
    "value.n = 1.0": [0],
    "value.n != 1": [1, 2],
    "not value.n == 1": [1, 2, 3, 4, 5],
    "value.n > 9007199254740992": [1],
    "value.n >= 1e999999999999999999999": [],
    "value.n <= -2.5": [2],
    "value.n < -2.5": [],
    "value.n>0.09 AND value.n<10e-1 OR offset=0.5e1": [5],
    'value.n = "1"': [],
    "value.items[*].p > 10": [0],
    "value.items[0].p > 10": [],
    "value.items[1].p > 10": [0],
    'value["a b"] = null': [1],
    'value["a b"] exists': [],
    "value[*] = true": [2],
    'value.s = "é\\"x"': [2],
    'value.note contains "ärg"': [0],
    '"É"': [2],
    '"PLAIN" or "ANN"': [0, 3],
    '"name"': [],
    "value = null": [4],
    "value exists": [0, 1, 2, 3, 5],
    'key >= "b" and key < "h"': [1, 4],
    "key.id = 3": [2],
    "headers.trace exists": [5],
    'headers.trace != "x"': [4, 5],
    "headers.trace = null": [4],
    'headers.trace = "/w==" or headers.trace.id exists or headers.other != 1': [],
    "headers.h >= 2": [1, 3],
    'headers.h = "1"': [3],
    'key = "ben" or key = "anna" and value.n = 1': [0, 1],
    '(key = "ben" or key = "anna") and value.n = 1': [0],
    'timestamp >= "2020-02-02T11:00:04+01:00" and partition = 0': [4, 5],
    'key = "\\" or key exists or \\""': [],
}
ERRORS = {
    "": "character 1: expected key",
    "values = 1": "character 1: expected key",
    "value.é = anna": "character 11: expected a number",
    "value. = 1": "field name",
    "value[-1] = 1": "expected an index",
    "value.n 1": "expected =",
    "value.n < null": "only be compared",
    "value contains 1": "double quotes",
    'timestamp > "today"': "expected a time",
    "(key exists": r'"\)"',
    "key exists key": "end of the filter",
    "(" * 1000: "nested too deeply",
    " or ".join(["key exists"] * 17): "too many conditions",
    "value" + ".a" * 17 + " exists": "too many steps",
    '"' + "x" * 4096: "exceeds 4096 bytes",
}
EVENTS = {"Accept": "text/event-stream"}


def url(name: str, **query: object) -> str:
    return f"topics/{name}/messages?{urlencode(query)}"


def events(path: str, after: str = "") -> list[dict[str, str]]:
    answer = web.get(path, **EVENTS, **{"Last-Event-ID": after})
    assert_eq(200, answer.status, repr(answer))
    blocks = answer.body.decode().strip().split("\n\n")[1:]
    return [dict(line.split(": ", 1) for line in block.split("\n")) for block in blocks]


def values(found: list[dict[str, str]]) -> list[int]:
    assert_eq("end", found[-1]["event"])
    return sorted(json.loads(e["data"])["value"]["n"] for e in found if "event" not in e)


def check_language() -> None:
    make_topic("t")
    sent = [r | {"timestamp": f"2020-02-02T10:00:0{i}Z"} for i, r in enumerate(RECORDS)]
    assert_eq(201, web.post("topics/t/messages", sent).status)
    for text, wanted in MATCHES.items():
        for decode in ("false", "true"):
            found = web.ask("GET", url("t", filter=text, decode=decode), check=False).json
            assert_eq(wanted, [m["offset"] for m in found["messages"]], text)
            assert_eq((6, {"0": 6}), (found["scanned"], found["next_offsets"]))
    for text, why in ERRORS.items():
        refused(400, web.get(url("t", filter=text)), why)
    refused(400, web.get(url("t", filter="x"), **EVENTS), "invalid filter")
    refused(400, web.get(url("t", filter="key exists", group_id="g")), "group_id")
    refused(400, web.get(url("t", to="latest")), "event-stream")
    refused(400, web.get(url("t", to=3), **EVENTS), "requires partition")
    for bad in ("../config", "soon"):
        refused(400, web.get(url("t", to=bad), **EVENTS), "invalid position")
    found = web.get(url("t", filter="offset > 0", max_messages=1)).json
    assert_eq((2, {"0": 2}), (found["scanned"], found["next_offsets"]))
    hour = {"from": "2020-02-02T10:00:01Z", "to": "2020-02-02T10:00:03Z"}
    assert_eq('{"scanned":2}', events(url("t", **hour))[-1]["data"])


def check_ranges() -> None:
    make_topic("n", 3)
    assert_eq([{"event": "end", "data": '{"scanned":0}'}], events(url("n", to="latest")))
    for p in range(2):
        append(f"n/{p}", b"".join(b'{"n":%d}\n' % n for n in range(p, 2000, 2)))
    path = url("n", filter="value.n < 2 or value.n > 1997", to="latest")
    found = events(path)
    assert_eq(([0, 1, 1998, 1999], '{"scanned":2000}'), (values(found), found[-1]["data"]))
    for i, event in enumerate(found):
        assert_eq(values(found[i + 1 :] or found[-1:]), values(events(path, event["id"])))
    assert_eq([7, 9], values(events(url("n", partition=1, offset=3, to=5))))

    # A live stream reports the records that it skipped before it waits for more.
    client = web.another()
    live = url("n", filter="value.n = -1", **{"from": "earliest"})
    client.http.request("GET", API + live, headers=EVENTS)
    with client.http.getresponse() as stream:
        next(line for line in stream if line == b'data: {"scanned":2000}\n')
        append("n/2", b'{"n":-2}\n{"n":-1}\n')
        assert b'{"n":-1}' in next(line for line in stream if b'"value"' in line)
    client.close()


def check_scan_limit() -> None:
    make_topic("big")
    for _ in range(40):
        append("big/0", b"x" * 1000000 + b"\n")
    found = web.get(url("big", filter="key exists")).json
    assert 0 < found["scanned"] < 40, found
    assert_eq({"0": found["scanned"]}, found["next_offsets"])


with Broker(), Web() as web:
    check_language()
    check_ranges()
    check_scan_limit()
