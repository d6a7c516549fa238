#!/usr/bin/env python3
# flags: follower remote thin
# HTTP clients are group members. They share the partitions, continue after their last response,
# commit the records that they have processed, and leave when they stop polling.
from t import *
from web import *


def ask(client, client_id, timeout=10000, more=""):
    answer = client.poll(f"topics/t/messages?group_id=g&client_id={client_id}&timeout={timeout}"
                         + more)
    assert_eq(200, answer.status, f"{answer!r}")
    return [m["value"] for m in answer.json["messages"]], answer.json["next_offsets"]


def commit(**offsets):
    return web.post("consumer-groups/g/offsets", {"topic": "t", "partitions": [
        {"partition": int(p[1:]), "offset": o} for p, o in offsets.items()]})


with Broker(), Web() as web:
    make_topic("t", 4)
    for p in range(4):
        append(f"t/{p}", f"{p}a\n{p}b\n".encode())

    # The group is created. No record is delivered twice, and polling commits nothing.
    got = []
    while len(got) < 8:
        got += ask(web, "one", more="&max_messages=3")[0]
    assert_eq(sorted(f"{p}{x}" for p in range(4) for x in "ab"), sorted(got))
    assert_eq(([], {str(p): 2 for p in range(4)}), ask(web, "one", 0))
    assert_eq(None, committed("g", "t", 0))
    answer = commit(p0=2, p1=1)
    assert_eq({"committed": [{"partition": 0, "offset": 2, "metadata": None},
                             {"partition": 1, "offset": 1, "metadata": None}]}, answer.json)
    assert_eq((2, 1, None), tuple(committed("g", "t", p) for p in range(3)))
    refused(400, commit(p0=3), "beyond the end")
    refused(404, commit(p9=0), "no partition 9")
    refused(404, web.post("consumer-groups/none/offsets",
                          {"topic": "t", "partitions": [{"partition": 0, "offset": 0}]}))

    # A second client gets its partitions after the first polls again, at the committed offsets.
    two = web.another()
    first = ask(two, "two", 0)
    wait_until(lambda: len(state("g")["members"]) == 2)
    wait_until(lambda: ask(web, "one", 0)[0] == [] and state("g")["state"] == "Stable")
    held = shares("g")
    assert_eq({"one@t", "two@t"}, set(held))
    assert_eq([2, 2], [len(h["t"]) for h in held.values()])
    wanted = [f"{p}{x}" for p in held["two@t"]["t"] for x in "ab"
              if not ((p, x) == (1, "a") or p == 0)]
    got = list(first[0])
    while len(got) < len(wanted):
        got += ask(two, "two")[0]
    assert_eq(sorted(wanted), sorted(got))
    # New records go only to the member that is assigned their partition.
    for p in range(4):
        append(f"t/{p}", f"{p}c\n".encode())
    for client, name in ((web, "one"), (two, "two")):
        wanted = [f"{p}c" for p in held[f"{name}@t"]["t"]]
        got = []
        while len(got) < len(wanted):
            got += ask(client, name)[0]
        assert_eq(sorted(wanted), sorted(got + ask(client, name, 0)[0]))

    # The API reports the same state as the files.
    group_told = web.get("consumer-groups/g").json
    assert_eq({("one@t", "one"), ("two@t", "two")},
              {(m["member_id"], m["client_id"]) for m in group_told["members"]})
    assert_eq((2, 3, 1), tuple(group_told["lag"][0][k] for k in ("committed", "end", "lag")))
    assert_eq(["127.0.0.1"] * 2, [m["address"] for m in group_told["members"]])
    assert "age_ms" in group_told["lag"][0] and "available" not in group_told["lag"][0]
    summary, = web.get("consumer-groups").json["consumer_groups"]
    summary.pop("age_ms", None)
    assert_eq({"group_id": "g", "state": "Stable", "members": 2, "lag": 9}, summary)

    # Requests without an ID belong to one client, so the second request waits for the first.
    make_topic("u")
    make_group("h")
    other = web.another()
    other.http.request("GET", API + "topics/u/messages?group_id=h&timeout=20000")
    wait_until(lambda: os.path.exists(group("h")) and state("h")["members"])
    refused(409, web.get("topics/u/messages?group_id=h&timeout=50"), "client_id")
    append("u/0", b"x\n")
    assert_eq(["x"], [m["value"] for m in json.loads(other.http.getresponse().read())["messages"]])
    other.close()

    # A client that does not poll for session.timeout.ms leaves the group.
    put("h/config", "session.timeout.ms=1000\n")
    assert_eq(200, web.get("topics/u/messages?group_id=h&client_id=x&timeout=0").status)
    wait_until(lambda: not [m for m in state("h")["members"] if m["member_id"] == "x@u"])

    # The example processes each record, whatever it contains, and stops at the first failure.
    make_topic("jobs", 2)
    large = "x" * 200000
    append("jobs/0.json", ('{"value":"a"}\n{"value_base64":"AP8="}\n{"value":"%s"}\n'
                           '{"value":"fail"}\n{"value":"never"}\n' % large).encode())
    status, _ = run(f"{os.environ['SOURCE']}/examples/http-worker.py",
                    f"http://127.0.0.1:{web.port}/", "w", "jobs", "sh", "-c",
                    'cat >now; cat now >>did; [ "$(tr -d "\\0" <now)" != fail ]',
                    status=None, cwd=CASE_DIR)
    with open(CASE_DIR + "/did", "rb") as f:
        assert_eq(b"a\0\xff" + large.encode() + b"fail", f.read())
    assert_eq((1, 3), (status, committed("w", "jobs")))

    # After the error that unread records were deleted, it resumes at the oldest record.
    make_topic("late")
    append("late/0", b"a\nb\nc\nfail\n")
    make_group("v")
    put("v/commit", "late 0 1\n")
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"delete-records late 0 2\n")
    # In a cluster, the coordinator's replica deletes them a moment later.
    wait_until(lambda: get("v/lag").splitlines()[1].split()[4] == "2")
    status, told = run("sh", "-c", '"$@" 2>&1', "-",
                       f"{os.environ['SOURCE']}/examples/http-worker.py",
                       f"http://127.0.0.1:{web.port}/", "v", "late", "sh", "-c",
                       'v=$(cat); echo "$v" >>rest; [ "$v" != fail ]', status=None, cwd=CASE_DIR)
    assert_eq((1, "c\nfail\n"), (status, open(CASE_DIR + "/rest").read()), told)
    assert_eq(1, len(re.findall(b"deleted the requested record", told)), told)

    refused(400, web.get("topics/t/messages?group_id=g&partition=1"), "group assigns partitions")
    refused(400, web.get("topics/t/messages?group_id=a%2Fb"), "invalid group name")
    refused(400, web.get("topics/t/messages?group_id=g&client_id=a%20b"), "client_id")
    refused(404, web.get("topics/none/messages?group_id=g"), 'topic "none" does not exist')
    assert not os.path.exists(group("none"))
