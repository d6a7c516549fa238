#!/usr/bin/env python3
# HTTP reads, follows and appends to a key, on the leader, a follower and a broker without a
# replica, with the permissions of the topic.
import base64
import urllib.parse

from logins import set_logins
from three import *
from web import *

if os.geteuid():
    skip("needs root")


def url(key):
    return "topics/t/keys/" + urllib.parse.quote(key, safe="")


def values(answer):
    assert_eq(200, answer.status, repr(answer))
    return [message["value"] for message in answer.json["messages"]]


def publish(path, value, query=""):
    answer = web.post(f"{path}/messages{query}", {"value": value})
    assert_eq(201, answer.status, repr(answer))
    return answer.json["offset"]


@contextlib.contextmanager
def events(path, last_id=""):
    """Yields a function that returns the fields of the next event."""
    def take(last="data"):
        fields = {}
        while last not in fields:
            name, _, value = (response.readline() or fail("the stream ended")).partition(b": ")
            fields[name.decode()] = value.decode().strip()
        return fields

    with contextlib.closing(web.another()) as client:
        client.http.request("GET", API + path, headers={
            "Accept": "text/event-stream", "Authorization": "Bearer root",
            "Last-Event-ID": last_id})
        with client.http.getresponse() as response:
            assert_eq(200, response.status)
            yield take


def check_key(key):
    refused(404, web.get(f"{key}/value"), "no value")
    assert_eq([], values(web.get(f"{key}/messages")))
    first = publish(key, "a", "?expected_offset=0")
    publish(url("other"), "x")
    for wrong in 0, first + 2:
        problem = refused(409, web.post(f"{key}/messages?expected_offset={wrong}", {"value": "x"}))
        assert_eq("EEXIST", problem["errno"])
    second = publish(key, "b", f"?expected_offset={first + 1}&sync=true")
    assert_eq(second, web.get(f"{key}/value").json["offset"])
    assert_eq(201, web.post(f"{key}/messages", "c\nd\n", **{"Content-Type": "text/plain"}).status)
    end = publish(url("other"), "x") + 1
    for query, wanted in (("", "abcd"), ("from=-2", "cd"), (f"offset={second}", "bcd"),
                          ("filter=value=%22c%22", "c"), ("from=latest&timeout=1", "")):
        answer = web.get(f"{key}/messages?{query}")
        assert_eq((list(wanted), {"0": end}), (values(answer), answer.json["next_offsets"]), query)
    assert_eq({"0": first + 1}, web.get(f"{key}/messages?max_messages=1").json["next_offsets"])
    with events(f"{key}/messages") as take:
        cluster[1].append("topics/t/by-key/other", b"x\n")
        publish(key, "e")
        event = take()
        assert_eq("e", json.loads(event["data"])["value"])
    with events(f"{key}/messages") as take:
        assert_eq(event["id"], take("id")["id"], "a new stream starts with the end offset")
    publish(key, None)
    with events(f"{key}/messages?to=latest", event["id"]) as take:
        assert_eq(None, json.loads(take()["data"])["value"])
        assert_eq("end", take()["event"])
    refused(404, web.get(f"{key}/value"), "no value")
    publish(key, "again", "?expected_offset=0")


def check_value(key):
    for value in b"", b"line\n", bytes(range(256)) * 5000:
        assert_eq(204, web.ask("PUT", f"{key}/value", value, {"Content-Type": "image/png"}).status)
        assert_eq(value, web.get(f"{key}/value", Accept="application/octet-stream").body)
    refused(413, web.ask("PUT", f"{key}/value", b"x" * 2100000), "max.message.bytes")
    refused(400, web.ask("PUT", f"{key}/value", b"x", {"If-None-Match": "*"}), "expected_offset")
    refused(400, web.ask("DELETE", f"{key}/value", None, {"If-Match": '"1"'}), "expected_offset")
    assert_eq(204, web.ask("DELETE", f"{key}/value").status)
    refused(404, web.ask("DELETE", f"{key}/value"), "no value")
    assert_eq(4, len(web.get(f"{key}/messages").json["messages"]))


def check_spellings():
    for key in b"", b"..", b"a/../b", b"%41", b'"+ ?\n', b"\0\xff", b"k" * 1024, "é".encode() * 200:
        path = url(key).replace("/t/", "/wide/")
        offset = publish(path, "v")
        publish(path, "w", f"?expected_offset={offset + 1}")
        got = web.get(f"{path}/value").json
        assert_eq(key, got["key"].encode() if "key" in got else base64.b64decode(got["key_base64"]))
        with events(f"{path}/messages", f"{got['partition']}:{offset + 1}") as take:
            assert_eq(got, json.loads(take()["data"]))


def pages(path, field):
    found, cursor = [], ""
    while cursor is not None:
        page = web.get(path + (cursor and f"&cursor={cursor}")).json
        assert 0 < len(page[field]) <= 3, page
        found += page[field]
        cursor = page["next_cursor"]
    return found


def check_prefix(prefix):
    def put(key, value):
        return publish(url(prefix + key).replace("/t/", "/wide/"), value)

    def change(event):
        message = json.loads(event["data"])
        return message["key"].removeprefix(prefix.decode()), message["value"]

    query = "?prefix_hex=" + prefix.hex()
    for key in b"fedcba":
        put(bytes([key]), "old")
    put(b"b", "new")
    put(b"c", None)
    wanted = [("a", "old"), ("b", "new"), ("d", "old"), ("e", "old"), ("f", "old")]
    assert_eq([{"key": prefix.decode() + key} for key, _ in wanted],
              pages(f"topics/wide/keys{query}&max_keys=3", "keys"))
    assert_eq([value for _, value in wanted],
              [m["value"] for m in pages(f"topics/wide/values{query}&max_messages=3", "messages")])
    with events("topics/wide/values" + query) as take:
        first = take()
    put(b"a", None)
    # The values are those of the first attempt, so the client still learns of the deletion.
    with events("topics/wide/values" + query, first["id"]) as take:
        assert_eq(wanted, [change(take()) for _ in wanted])
        assert_eq("ready", take()["event"])
        assert_eq(("a", None), change(take()))
        publish("topics/wide/keys/other", "x")
        put(b"g", "live")
        last = take()
        assert_eq(("g", "live"), change(last))
    put(b"h", "missed")
    with (events("topics/wide/values" + query, last["id"]) as take,
          events(f"topics/wide/values{query}&from=latest") as take_new):
        assert_eq(("h", "missed"), change(take()))
        put(b"i", "both")
        assert_eq([("i", "both")] * 2, [change(take()), change(take_new())])
    assert {"key_base64": "AP8="} in web.get("topics/wide/keys").json["keys"]
    assert_eq([{"key": "a/../b"}], web.get("topics/wide/keys?prefix=a%2F.").json["keys"])
    refused(400, web.get("topics/wide/keys?prefix=%00"), "prefix_hex")
    refused(400, web.get("topics/wide/keys?cursor=k6"), "cursor")
    return first["id"]


def check_stale_resume(event_id):
    for partition in range(5):
        node.append("cluster/control", b"delete-records wide %d latest\n" % partition)
    cluster.converge("wide")
    refused(409, web.get("topics/wide/values", Accept="text/event-stream",
                         **{"Last-Event-ID": event_id}), "start a new stream")


def check_errors(key):
    refused(400, web.get(url("k" * 1025) + "/value"), "1024 bytes")
    refused(400, web.get("topics/t/keys/50%/value"), "escape")
    refused(400, web.post(f"{key}/messages", {"key": "else", "value": "x"}), "differs")
    refused(400, web.get(f"{key}/messages?from=soon"), "position")
    refused(400, web.get(f"{key}/messages", Accept="text/event-stream", **{"Last-Event-ID": "1:0"}))
    for name, status, regex in ("plain", 400, "key.index"), ("missing", 404, "missing"):
        for file in "value", "messages":
            refused(status, web.get(f"topics/{name}/keys/k/{file}"), regex)
        refused(status, web.post(f"topics/{name}/keys/k/messages", {"value": "x"}), regex)
        for file in "keys", "values":
            refused(status, web.get(f"topics/{name}/{file}"), regex)
        refused(status, web.ask("PUT", f"topics/{name}/keys/k/value", b"x"), regex)
    with contextlib.closing(web.another("user")) as user:
        for mode, reads, writes in (0o755, 200, 403), (0o733, 403, 201), (0o700, 403, 403):
            os.chmod(node.path("topics/t"), mode)
            for file in "value", "messages":
                assert_eq(reads, user.get(f"{key}/{file}").status, f"{mode:o} {file}")
            for file in "keys", "values?max_messages=1":
                assert_eq(reads, user.get(f"topics/t/{file}").status, f"{mode:o} {file}")
            for query in "?expected_offset=0", "":
                answer = user.post(f"{key}-{mode}/messages{query}", {"value": "x"})
                assert_eq(writes, answer.status, f"{mode:o} {query} {answer}")
            for method, body in ("PUT", b"x"), ("DELETE", None):
                answer = user.ask(method, f"{key}/value", body)
                assert_eq(204 if writes == 201 else 403, answer.status, f"{mode:o} {answer}")


os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.write("root root\nuser nobody\n")
with Cluster() as cluster:
    set_logins("open", cluster[1].mnt)
    for line in (b"t key.index=true replication.factor=2 max.message.bytes=2000000",
                 b"wide key.index=true num.partitions=5", b"plain"):
        cluster[1].append("cluster/control", b"create %s\n" % line)
    cluster.converge()
    for node in cluster:
        with Web("--tokens", "tokens", token="root", mount=node.mnt) as web:
            check_key(url(f"key-{node.number}"))
            check_value(url(f"value-{node.number}"))
            check_spellings()
            check_errors(url(f"key-{node.number}"))
            check_stale_resume(check_prefix(b"site/\0%d." % node.number))
