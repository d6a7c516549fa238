#!/usr/bin/env python3
# With topic_instance, an offset or an event ID of a deleted topic is rejected, instead of skipping
# the first records of a new topic with the same name.
from t import *
from web import *

EVENTS = {"Accept": "text/event-stream", "Last-Event-ID": "0:1"}
READS = (("messages?partition=0&offset=1", {}), ("messages?to=latest", EVENTS),
         ("keys/k/messages?offset=1", {}), ("keys/k/messages?to=latest", EVENTS))


def create(value):
    make_topic("t", 1, "key.index=true")
    for each in "first", value:
        append("t/all.json", json.dumps({"key": "k", "value": each}).encode() + b"\n")
    return web.get("topics/t").json["topic_instance"]


def read_all(instance):
    return [web.get(f"topics/t/{path}&topic_instance={instance}", **headers)
            for path, headers in READS]


def check(current, value, other):
    for answer in read_all(current):
        assert_eq([value], re.findall(r'"value":"(\w+)"', answer.body.decode()), f"{answer!r}")
    for answer in read_all(other):
        assert_eq("ESTALE", refused(409, answer, "created again")["errno"])


with Broker(), Web() as web:
    old = create("old")
    assert_eq(os.stat(topic("t")).st_ino, int(old, 16))
    os.rmdir(topic("t"))
    (entry,) = os.listdir(MNT + "/trash/topics")
    for response in read_all(old):
        refused(404, response, "does not exist")
    new = create("new")
    check(new, "new", old)

    # A restored topic is the same topic.
    os.rmdir(topic("t"))
    os.rename(f"{MNT}/trash/topics/{entry}", topic("t"))
    check(old, "old", new)

    for invalid in "", old[1:], old + "0", old + "x", "undefined":
        for response in read_all(invalid):
            refused(400, response, "hexadecimal")
    refused(400, web.get(f"topics/t/messages?group_id=g&topic_instance={old}"), "combined")

with Broker(), Web() as web:
    check(old, "old", new)
