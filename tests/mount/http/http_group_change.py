#!/usr/bin/env python3
# flags: slow follower remote
# Over HTTP, a group is created, changed and deleted, and its offsets are reset while it has no
# members. The API returns the mount's recent errors as they appear in the `errors` file.
from t import *
from web import *


def lag(answer):
    return [row["lag"] for row in answer.json["lag"]]


with Broker(), Web() as web:
    assert_eq([], web.get("errors").json["errors"])
    make_topic("orders", 2)
    append("orders/0", b"a\nb\nc\n")
    append("orders/1", b"d\n")
    name = 'a "group" <b>'
    answer = web.post("consumer-groups", {"group_id": name})
    assert_eq((201, name), (answer.status, answer.json["group_id"]))
    refused(409, web.post("consumer-groups", {"group_id": name}), "exists")
    for body, why in (
            ({}, "not a valid group name"), ({"group_id": "a/b"}, "not a valid group name"),
            ({"group_id": ".."}, "not a valid group name"),
            ({"group_id": "a\0b"}, "control character"), ({"group_id": 5}, "must be a string"),
            ({"name": "g"}, "expected group_id"), ("[]", "invalid request body")):
        refused(400, web.post("consumer-groups", body), why)

    path = "consumer-groups/a%20%22group%22%20%3Cb%3E/seek"
    assert_eq([3, 1], lag(web.post(path, {"topic": "orders", "position": "earliest"})))
    assert_eq([0, 0], lag(web.post(path, {"topic": "orders", "position": "latest"})))
    assert_eq([2, 0], lag(web.post(path, {"topic": "orders", "partition": 0, "position": "1"})))
    assert_eq([3, 1], lag(web.post(path, {"topic": "orders", "partition": None,
                                          "position": "2020-02-02 10:30:00+01:00"})))
    for body, why in (({"topic": "orders"}, "position"), ({"position": "1"}, "valid topic name"),
                      ({"topic": "orders 0", "position": "1"}, "valid topic name"),
                      ({"topic": "orders", "position": "1\norders 1 0"}, "control character"),
                      ({"topic": "orders", "position": "9", "partition": -1},
                       "valid partition number"),
                      ({"topic": "orders", "position": "9", "partition": 0}, "beyond the end"),
                      ({"topic": "orders", "offset": 9}, "expected topic, partition or position")):
        refused(400, web.post(path, body), why)
    refused(404, web.post("consumer-groups/none/seek", {"topic": "orders", "position": "1"}),
            "consumer group .* does not exist")
    with opened(group(f"{name}/topics/orders@commit=next-read"), os.O_RDONLY) as fd:
        os.read(fd, 100)
        refused(409, web.post(path, {"topic": "orders", "position": "earliest"}), "member")

    for body, why in (({"config": {"session.timeout": 1}}, 'did you mean "session.timeout.ms"'),
                      ({}, "no setting"), ({"session.timeout.ms": 1}, "expected config")):
        refused(400, web.ask("PATCH", path.removesuffix("/seek"), body), why)

    # An active HTTP member keeps its position, so a seek is rejected.
    seek = {"topic": "orders", "position": "latest"}
    assert_eq(200, web.get("topics/orders/messages?group_id=long").status)
    refused(409, web.post("consumer-groups/long/seek", seek), "active members on this gateway")
    refused(409, web.ask("DELETE", "consumer-groups/long"), "has members")
    make_group("short")
    answer = web.ask("PATCH", "consumer-groups/short", {"config": {"session.timeout.ms": 1000}})
    assert_eq("1000", answer.json["config"]["session.timeout.ms"])
    assert_eq(200, web.get("topics/orders/messages?group_id=short").status)
    wait_until(lambda: web.post("consumer-groups/short/seek", seek).status == 200)
    wait_until(lambda: not state("short")["members"])
    assert_eq(204, web.ask("DELETE", "consumer-groups/short").status)
    refused(404, web.ask("DELETE", "consumer-groups/short"), "consumer group .* does not exist")

    assert_errno("EPERM", os.unlink, topic("orders/0"))
    told = web.get("errors").json["errors"]
    line = errors_lines()[-1]
    newest = told[-1]
    assert_eq(len(errors_lines()), len(told))
    form = "{timestamp} {errno} uid={uid} pid={pid} tid={tid} {path}: {detail}"
    assert_eq(line, form.format(**newest))
    assert_eq("topics/orders/0", newest["path"])
    assert_eq([newest], web.get("errors?max_errors=1").json["errors"])
    refused(400, web.get("errors?max_errors=0"), "max_errors")
