#!/usr/bin/env python3
# flags: follower remote thin
# An event ID of a deleted topic is rejected, instead of skipping the first records of a new topic
# with the same name. So is an offset with topic_instance, in a request or a file name.
import contextlib

from t import *
from web import *

ACCEPT = {"Accept": "text/event-stream"}
EVENTS = ACCEPT | {"Last-Event-ID": "0:1"}  # an older format, without the topic's identity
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


def first_ids():
    """The ID of each kind of stream after the record `first`."""
    ids = {}
    for path in "messages?", "messages?partition=0&", "keys/k/messages?":
        path = f"topics/t/{path}to=latest"
        ids[path] = re.search(r"id: (.+)", web.get(path, **ACCEPT).body.decode())[1]
    return ids


def check_ids(current, value, other):
    for path, seen in current.items():
        answer = web.get(path, **ACCEPT, **{"Last-Event-ID": seen})
        assert_eq([value], re.findall(r'"value":"(\w+)"', answer.body.decode()), f"{answer!r}")
        refused(400, web.get(path, **ACCEPT, **{"Last-Event-ID": seen[:-1]}), "Last-Event-ID")
    for path, seen in other.items():
        refused(409, web.get(path, **ACCEPT, **{"Last-Event-ID": seen}), "created again")


def check_names(current, value, other):
    assert_eq([current], re.findall(r" topic_instance=(\S+)", read("t/status").decode()))
    for name in ("0@1..,{}", "0@1..2,{}.json", "0@1,wait=0,{}", "0@1,{},wait=0", "all@-1..,{}",
                 "keys/k/all@1..,{}"):
        assert value in read("t/" + name.format("topic_instance=" + current)).decode(), name
        assert_errno("ESTALE", read, "t/" + name.format("topic_instance=" + other))
    assert_errors_line(f"ESTALE .*created again: .* topic_instance={current}")
    assert_errno("ESTALE", append, f"t/0@2,topic_instance={other}", b"x\n")
    assert_errno("EEXIST", append, f"t/0@1,topic_instance={current}", b"x\n")
    assert_errno("ESTALE", read, "t/0@1..,topic_instance=" + "0" * 16)
    for invalid in "", current[1:], current + "0", f"{current},topic_instance={current}":
        assert_errno("ENOENT", read, "t/0@1..,topic_instance=" + invalid)


def check_idle_stream():
    """A stream that has had no event also knows its topic."""
    make_topic("idle")
    with contextlib.closing(web.another()) as client:
        client.http.request("GET", API + "topics/idle/messages?from=earliest", headers=ACCEPT)
        with client.http.getresponse() as response:
            seen = next(line[4:-1].decode() for line in response if line.startswith(b"id: "))
    os.rmdir(topic("idle"))
    make_topic("idle")
    refused(409, web.get("topics/idle/messages?from=earliest&to=latest", **ACCEPT,
                         **{"Last-Event-ID": seen}), "created again")


def check_wide():
    """Every ID resumes exactly, and is short."""
    def events(seen=""):
        body = web.get("topics/wide/messages?to=latest", **ACCEPT, **{"Last-Event-ID": seen}).body
        return re.findall(r'id: (.+)\ndata: .*"value":"(\w+)"', body.decode())

    make_topic("wide", 300)
    append("wide/all.json", b"".join(b'{"partition":%d,"value":"p%dr%d"}\n' % (p, p, r)
                                     for p in range(300) for r in range(p * p % 7)))
    found = events()
    assert len(found[-1][0]) < 400, found[-1][0]
    for i in 0, 1, 200, 401, len(found) - 2, len(found) - 1:
        assert_eq(sorted(v for _, v in found[i + 1:]), sorted(v for _, v in events(found[i][0])))


def check(current, value, other):
    check_names(current, value, other)
    for answer in read_all(current):
        assert_eq([value], re.findall(r'"value":"(\w+)"', answer.body.decode()), f"{answer!r}")
    for answer in read_all(other):
        assert_eq("ESTALE", refused(409, answer, "created again")["errno"])


with Broker(), Web() as web:
    old = create("old")
    old_ids = first_ids()
    assert_eq(os.stat(topic("t")).st_ino, int(old, 16))
    os.rmdir(topic("t"))
    (entry,) = os.listdir(MNT + "/trash/topics")
    for response in read_all(old):
        refused(404, response, "does not exist")
    new = create("new")
    check(new, "new", old)
    new_ids = first_ids()
    check_ids(new_ids, "new", old_ids)

    # A restored topic is the same topic.
    os.rmdir(topic("t"))
    os.rename(f"{MNT}/trash/topics/{entry}", topic("t"))
    check(old, "old", new)
    check_idle_stream()
    check_wide()

    for invalid in "", old[1:], old + "0", old + "x", "undefined":
        for response in read_all(invalid):
            refused(400, response, "hexadecimal")
    refused(400, web.get(f"topics/t/messages?group_id=g&topic_instance={old}"), "combined")

with Broker(), Web() as web:
    check(old, "old", new)
    check_ids(old_ids, "old", new_ids)
