#!/usr/bin/env python3
# flags: quick
"""A pinned range gives the same records in the same order wherever it is resumed, with timestamps
out of order, on a growing topic, and with more partitions than it keeps open."""
import http.client
import json
import random

from t import Broker, append, assert_eq, make_topic, records
from web import API, Web, refused

PARTITION_CNT = 70
rng = random.Random(1)


def grow(cnt):
    append("t/all.json", "".join(json.dumps({
        "partition": rng.randrange(PARTITION_CNT), "value": "x" * rng.choice([1, 300, 5000]),
        "timestamp": 1770000000000 + rng.randrange(50)}) + "\n" for _ in range(cnt)).encode())


def events(query, after=None, source="t"):
    """Returns the event's type, ID and data for each event with data."""
    client = http.client.HTTPConnection("127.0.0.1", web.port)
    client.request("GET", f"{API}topics/{source}/messages?{query}", headers={
        "Accept": "text/event-stream", **({"Last-Event-ID": after} if after else {})})
    response = client.getresponse()
    text = response.read().decode()
    client.close()
    assert_eq(200, response.status, text)
    blocks = [dict(line.split(": ", 1) for line in block.split("\n") if ": " in line)
              for block in text.split("\n\n")]
    return [(b.get("event"), b.get("id"), json.loads(b["data"])) for b in blocks if "data" in b]


def places(found):
    return [(data["partition"], data["offset"]) for kind, _, data in found if kind is None]


def check(start, end):
    query = f"from={start}&to={end}"
    plain = records(f"t/all@{start}..{end}.json")
    (kind, first, pinned), *found = events(query + "&pin=true")
    assert_eq(("range", "end"), (kind, found[-1][0]))
    assert_eq(sorted((r["partition"], r["offset"]) for r in plain), sorted(places(found)))
    grow(50)
    query += "&end_id=" + pinned["end_id"]
    assert_eq(places(found), places(events(query, first)))
    for at in rng.sample(range(len(found) - 1), 3):
        assert_eq(places(found[at + 1:]), places(events(query, found[at][1])))
    return first, pinned, places(found)


def check_key(start, offsets):
    """The range of a key has no record of the other keys in its partition."""
    query, source = f"from={start}&to=latest", "keyed/keys/a%2Fb"
    (_, first, pinned), *found = events(query + "&pin=true", source=source)
    assert_eq([(0, offset) for offset in offsets], places(found))
    query += "&end_id=" + pinned["end_id"]
    assert_eq(places(found), places(events(query, first, source)))
    assert_eq(places(found[1:]), places(events(query, found[0][1], source)))


with Broker(), Web() as web:
    make_topic("keyed", 1, "key.index=true")
    assert_eq(201, web.post("topics/keyed/messages", [
        {"key": key, "value": "x"} for key in ["a/b", "other"] * 3]).status)
    check_key("earliest", [0, 2, 4])
    check_key("-2", [2, 4])
    check_key("-100", [0, 2, 4])
    check_key("1", [2, 4])

    make_topic("t", PARTITION_CNT, "retention.ms=-1")
    grow(400)
    assert not check("earliest", "latest")[1]["has_older"]
    check("t1770000000010", "t1770000000030")
    check("t1770000000045", "latest")
    first, pinned, newest = check("-100", "latest")
    assert_eq((100, True), (pinned["offsets"], pinned["has_older"]))

    # A range is extended backward without the records that came after it.
    (_, _, wider), *found = events(f"from=-300&to=latest&pin=true&end_id={pinned['end_id']}", first)
    assert set(newest) < set(places(found)) and wider["end_id"] == pinned["end_id"], wider

    # Without a pin, a resumed span of time has no older record either.
    span = "from=t1770000000020&to=t1770000000030"
    found = events(span)
    assert_eq(sorted(places(found[1:])), sorted(places(events(span, found[0][1]))))

    partition = newest[0][0]
    append("../cluster/control", f"delete-records t {partition} {newest[0][1] + 1}\n".encode())
    found = events(f"from=-100&to=latest&end_id={pinned['end_id']}", first)
    assert_eq(["ESTALE"], [data["errno"] for kind, _, data in found if kind == "error"])
    assert_eq(sorted(newest[1:]), sorted(places(found)))

    for query, message in (("pin=true", "require to"), ("to=latest&end_id=x", "invalid end_id"),
                           (f"to=latest&end_id={pinned['end_id']}", "requires Last-Event-ID"),
                           ("from=-5m&to=latest&pin=true", "from must be"),
                           ("to=-5&pin=true", "to must be")):
        refused(400, web.get("topics/t/messages?" + query, Accept="text/event-stream"), message)
