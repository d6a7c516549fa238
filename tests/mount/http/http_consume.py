#!/usr/bin/env python3
# flags: follower remote thin
# Reading over HTTP: from an offset, from a time, the newest records, long polling, and event
# streams that resume at their last position.
import contextlib
import threading

from t import *
from web import *

MESSAGES = "topics/t/messages"


def values(answer):
    assert_eq(200, answer.status, f"{answer!r}")
    return [m["value"] for m in answer.json["messages"]]


class Events:
    """An event stream, read as a browser reads it. next() returns (id, data)."""

    def __init__(self, path, **headers):
        self.http = http.client.HTTPConnection("127.0.0.1", web.port, timeout=10)
        self.http.request("GET", API + path, headers={"Accept": "text/event-stream", **headers})
        self.answer = self.http.getresponse()
        assert_eq((200, "text/event-stream"),
                  (self.answer.status, self.answer.headers["Content-Type"]))

    def next(self):
        event = {}
        while True:
            line = self.answer.readline().decode().rstrip("\n")
            if not line and "data" in event:
                return event["id"], json.loads(event["data"])
            name, _, text = line.partition(": ")
            event[name] = event[name] + "\n" + text if name in event else text
            if not line:
                event = {}

    def block(self):
        return b"".join(iter(self.answer.readline, b"\n")).decode()

    def idle_id(self):
        """Returns the next ID that has no data."""
        while not (found := re.fullmatch(r"(retry: 1000\n)?id: (\S+)\n", self.block())):
            pass
        return found[2]

    def first_id(self):
        block = self.block()
        assert re.fullmatch(r"retry: 1000\nid: \S+\n", block), block
        return block.split()[-1]

    def values(self, cnt):
        got = [self.next() for _ in range(cnt)]
        return [data["value"] for _, data in got], got[-1][0]

    def close(self):
        self.http.close()
        self.answer.close()


def check_resume_from_end():
    """Records that arrive while a client reconnects are delivered, whatever their timestamps."""
    def resume(seen):
        return web.get(f"{path}&to=latest", Accept="text/event-stream", **{"Last-Event-ID": seen})

    def missed(seen):
        answer = resume(seen)
        assert_eq(200, answer.status, f"{answer!r}")
        return re.findall(r'"value":"(\w+)"', answer.body.decode())

    def publish(value, **more):
        record = {"key": "k", "value": value, "timestamp": 1000, **more}
        append("gap/all.json", json.dumps(record).encode() + b"\n")

    make_topic("gap", 2, "key.index=true", "retention.ms=-1")
    publish("before")
    home = web.get("topics/gap/keys/k/value").json["partition"]
    path = "topics/gap/messages?from=latest"
    with contextlib.closing(Events(path)) as stream:
        publish("live", key=None, partition=1 - home)
        seen, _ = stream.next()
    publish("late")
    assert_eq(["late"], missed(seen))
    for selection in "messages?", f"messages?partition={home}&", "keys/k/messages?":
        path = f"topics/gap/{selection}from=latest"
        with contextlib.closing(Events(path)) as stream:
            seen = stream.first_id()
        publish("gap")
        assert_eq(["gap"], missed(seen), path)

    # -N resumes at the same records, and also covers the partitions that had none of them.
    now = int(time.time() * 1000)
    publish("tail", timestamp=now)
    path = "topics/gap/messages?from=-1"
    with contextlib.closing(Events(path)) as stream:
        got, seen = stream.values(1)
    publish("quiet", key=None, partition=1 - home)
    assert_eq((["tail"], ["quiet"]), (got, missed(seen)))
    first_ids = {}
    for selection in "messages?", f"messages?partition={home}&", "keys/k/messages?":
        for position in "-1", "-1h", "-0":
            path = f"topics/gap/{selection}from={position}"
            with contextlib.closing(Events(path)) as stream:
                first_ids[path] = stream.first_id()
    publish("after")
    for path, seen in first_ids.items():
        assert_eq(["after"] if path.endswith("-0") else ["tail", "after"], missed(seen), path)

    # Deleted records are reported even if their partition was unused at the start.
    make_topic("unused", 2)
    path = "topics/unused/messages?from=latest"
    with contextlib.closing(Events(path)) as stream:
        seen = stream.first_id()
    append("unused/1", b"deleted\nkept\n")
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"delete-records unused 1 1\n")
    body = resume(seen).body.decode()
    assert re.search(r'event: error\n.*"errno":"ESTALE".*"value":"kept"', body, re.S), body

    # The first ID omits unused partitions, and is a time if it would be too long.
    make_topic("wide", 257, "retention.ms=-1")
    path, old = "topics/wide/messages?from=latest", b'{"value":"old","timestamp":1000}\n'
    for used, wanted in ((), r"0~\S{2}"), (range(256), r"0~\S{40,60}"), ([256], r"t\d+~\S{12}"):
        for partition in used:
            append(f"wide/{partition}.json", old)
        with contextlib.closing(Events(path)) as stream:
            seen = stream.first_id()
        assert re.fullmatch("[0-9a-f]{16}~" + wanted, seen), seen

    # A time resumes the stream only if it skips nothing.
    assert_eq([], missed(seen))
    new = {"value": "new", "timestamp": int(re.search(r"~t(\d+)", seen)[1])}
    append("wide/7.json", json.dumps(new).encode() + b"\n")
    with contextlib.closing(Events(path, **{"Last-Event-ID": seen})) as stream:
        got, seen = stream.values(1)
    assert_eq(["new"], got)
    append("wide/7.json", old)
    assert_eq(["old"], missed(seen))
    append("wide/8.json", old)
    refused(409, resume(seen), "could skip")
    refused(400, resume("t1~x;"), "Last-Event-ID")
    for partition in 1, 2:
        new = {"value": f"tail{partition}", "timestamp": new["timestamp"] + 1}
        append(f"wide/{partition}.json", json.dumps(new).encode() + b"\n")
    path = "topics/wide/messages?from=-2"
    with contextlib.closing(Events(path)) as stream:
        got, seen = stream.values(1)
    assert_eq((["tail1"], ["tail2"]), (got, missed(seen)))
    append("wide/9.json", old)
    refused(409, resume(seen), "could skip")


def check_deletions_without_events():
    """A resume from earliest or a time reports deletions in partitions that have had no event."""
    def resume(path, seen):
        answer = web.get(f"{path}&to=latest", Accept="text/event-stream", **{"Last-Event-ID": seen})
        assert_eq(200, answer.status, f"{answer!r}")
        return re.findall(r'"(?:value|errno)":"(\w+)"', answer.body.decode())

    def publish(value):
        append("idle/all.json", json.dumps({"key": "k", "value": value}).encode() + b"\n")

    def delete(partition, before):
        with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
            os.write(fd, f"delete-records idle {partition} {before}\n".encode())

    make_topic("idle", 2, "key.index=true")
    publish("gone")
    home = web.get("topics/idle/keys/k/value").json["partition"]
    delete(home, 1)
    positions, ids = ("earliest", "2020-01-01T00:00:00Z", "-1h"), []
    for selection in "messages?", f"messages?partition={home}&", "keys/k/messages?":
        for position in positions:
            path = f"topics/idle/{selection}from={position}"
            with contextlib.closing(Events(path)) as stream:
                ids.append((path, stream.idle_id()))
            assert_eq([], resume(*ids[-1]), path)
    refused(400, web.get("topics/idle/messages", Accept="text/event-stream",
                         **{"Last-Event-ID": ids[0][1]}), "same partition and from")
    append(f"idle/{1 - home}", b"other\n")
    for position in *positions, "earliest&to=latest", "-1&to=latest":
        path = f"topics/idle/messages?from={position}"
        with contextlib.closing(Events(path)) as stream:
            ids.append((path.removesuffix("&to=latest"), stream.next()[0]))

    # Only the first three streams needed this record and have not received it.
    delete(1 - home, 1)
    assert_eq([["ESTALE"]] * 3 + [[]] * 11, [resume(*pair) for pair in ids])
    publish("lost")
    delete(home, 2)
    for path, seen in ids:
        assert_eq(["ESTALE"], resume(path, seen), path)

    # The ID after the error does not repeat it.
    for path, seen in ids[0], ids[-1]:
        with contextlib.closing(Events(path, **{"Last-Event-ID": seen})) as stream:
            assert_eq([], resume(path, stream.idle_id()), path)
    publish("kept")
    for path, seen in ids:
        assert_eq(["ESTALE", "kept"], resume(path, seen), path)


def check_long_tail():
    """-N finds its start in each partition even if its records are too large to scan."""
    make_topic("long", 2, "retention.ms=-1")
    for i, (partition, value) in enumerate(((1, "old"), (0, "x" * 20000), (1, "last"))):
        record = {"value": value, "timestamp": 1000 + i}
        append(f"long/{partition}.json", json.dumps(record).encode() + b"\n")
    with contextlib.closing(Events("topics/long/messages?from=-2")) as stream:
        seen = stream.first_id()
    with contextlib.closing(Events("topics/long/messages", **{"Last-Event-ID": seen})) as stream:
        assert_eq(["last", "x" * 20000], sorted(stream.values(2)[0]))


with Broker() as broker, Web() as web:
    make_topic("t", 2)
    append("t/0", b"a\nb\nc\n")
    append("t/1.json", b'{"value":"d","timestamp":1000}\n{"value":"e","timestamp":2000}\n')

    assert_eq(["b", "c"], values(web.get(MESSAGES + "?partition=0&offset=1")))
    assert_eq(["d", "e", "a", "b", "c"], values(web.get(MESSAGES)))
    assert_eq(["b", "c"], values(web.get(MESSAGES + "?from=-2")))
    assert_eq(["e"], values(web.get(MESSAGES + "?partition=1&from=1970-01-01T00:00:02Z")))
    for zone in ("T01:00:02%2B01:00", "T01:00:02+01:00", "%2000:00:02Z", "+00:00:02Z"):
        assert_eq(["e"], values(web.get(MESSAGES + "?partition=1&from=1970-01-01" + zone)))
    answer = web.get(MESSAGES + "?max_messages=1")
    assert_eq((["d"], {"0": 0, "1": 1}), (values(answer), answer.json["next_offsets"]))
    answer = web.get(MESSAGES + "?from=latest")
    assert_eq(([], {"0": 3, "1": 2}), (values(answer), answer.json["next_offsets"]))
    # next_offsets includes partitions that returned nothing, but not those that were not reached.
    for args, wanted in (("from=-1", {"0": 3, "1": 2}), ("from=2001-01-01T00:00:00Z",
                                                              {"0": 3, "1": 2}),
                         ("from=2001-01-01T00:00:00,123456789+00:00", {"0": 3, "1": 2}),
                         ("from=2001-01-01+00:00:00+%2B0100", {"0": 3, "1": 2}),
                         ("partition=1&from=-1", {"1": 2}), ("from=-4&max_messages=1", {"1": 2})):
        assert_eq(wanted, web.get(f"{MESSAGES}?{args}").json["next_offsets"], args)
    for args, why in (("offset=1", "partition"), ("partition=x", "must be an integer"),
                      ("from=a/b", "position"), ("from=1..2", "position"),
                      ("from=soon", "position"), ("from=2026-02-30T00:00:00Z", "position"),
                      ("from=5", "position"), ("partition=0&from=-", "position"),
                      ("fro=1", 'unknown query parameter "fro"'),
                      ("partition=1&offset=2&max_messages=0", "from 1 to")):
        refused(400, web.get(f"{MESSAGES}?{args}"), why)
    refused(404, web.get(MESSAGES + "?partition=2"), 'topic "t" has no partition 2')
    refused(409, web.get(MESSAGES + "?partition=0&offset=9"), "past the end.* 3; use from=earliest")
    make_topic("old")
    append("old/0", b"a\nb\n")
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"delete-records old 0 1\n")
    refused(409, web.get("topics/old/messages?partition=0&offset=0"),
            "retention.*; use from=earliest")
    assert_eq(["e"], values(web.get(MESSAGES + "?partition=1&from=1")))
    assert_eq(["e"], values(web.get(MESSAGES + "?partition=1&from=t2000")))
    refused(404, web.get("topics/none/messages"), 'topic "none" does not exist')

    # A long poll returns as soon as a record arrives.
    asked = []
    waiter = threading.Thread(
        target=lambda: asked.append(web.another().get(MESSAGES + "?from=latest&timeout=30000")))
    waiter.start()
    wait_until(lambda: web.get("topics/t").status == 200)
    while waiter.is_alive():
        append("t/0", b"f\n")
        waiter.join(0.05)
    assert_eq("f", values(asked[0])[0])

    # An event stream follows the topic. After a reconnect it resumes after the last event seen.
    events = Events(MESSAGES + "?from=-1")
    events.next()
    for where, line, wanted in (("t/0", b"one\n", "one"), ("t/0", b"three\n", "three"),
                                ("t/1.json", b'{"value":"{\\n\\"two\\":2}"}\n', {"two": 2})):
        append(where, line)
        got, seen = events.values(1)
        assert_eq([wanted], got)
    events.close()
    append("t/1", b"four\n")
    append("t/0", b"five\n")
    for _ in range(2):
        events = Events(MESSAGES, **{"Last-Event-ID": seen})
        got, _ = events.values(2)
        assert_eq(["five", "four"], sorted(got))
        events.close()
    events = Events(MESSAGES + "?partition=1&from=earliest")
    got, seen = events.values(2)
    assert_eq(["d", "e"], got)
    events.close()
    refused(400, web.get(MESSAGES, Accept="text/event-stream", **{"Last-Event-ID": "5:x"}),
            "Last-Event-ID")
    check_resume_from_end()
    check_deletions_without_events()
    check_long_tail()

    # A reload ends a stream, which has changed nothing.
    events = Events(MESSAGES + "?from=latest")
    events.idle_id()
    run(TOPICFS, "reload", MNT, cwd="/")
    rest = events.answer.read().decode()
    events.http.close()
    assert "lost the connection" in rest and "taken effect" not in rest, rest

    # A stream without a client is closed, and an open stream does not delay shutdown.
    def open_files():
        with open(MNT + "/metrics", encoding="utf-8") as f:
            return int(re.search(r"^topicfs_files_open (\d+)", f.read(), re.M)[1])
    wait_until(lambda: open_files() == 1)  # the metrics file
    events = Events(MESSAGES)
    assert_eq(2, open_files())
