#!/usr/bin/env python3
# A redrive sends each dead letter back once and marked, with the caller's permissions and quota,
# and leaves those that it cannot send.
from quotas import *
from web import Web, refused


def command(name, text):
    write_to(topic(name + "/redrive"), text.encode() + b"\n")


def status(name):
    return json.loads(read(name + "/redrive"))


def outcome(name):
    wait_until(lambda: status(name)["state"] in ("finished", "failed", "canceled"))
    return tuple(status(name)[field] for field in ("state", "sent", "total"))


def add_letters(name, *letters):
    """Each is a target and a value."""
    append(name + "/0.json", "".join(json.dumps({"value": value, "headers": {"dlq.topic": to}})
                                     + "\n" for to, value in letters).encode())


def without_place(record):
    """Also removes the headers of a redrive."""
    headers = record["headers"]
    if isinstance(headers, dict):
        headers = [{"name": name, "value": value} for name, value in headers.items()]
    own = [header for header in headers if not header["name"].startswith("redrive.")]
    return record | {"offset": None, "timestamp": None, "headers": own}


def check_records():
    make_topic("orders", 3)
    make_group("g")
    own = [{"name": "dlq.topic", "value": "mine"}, {"name": "hop", "value_base64": "/w=="},
           {"name": "hop", "value": None}, {"name": "dlq.reason", "value": "mine too"}]
    sent = [{"key": "k", "value": "a\nb", "headers": own, "timestamp": 1700000000000},
            {"key": "", "value": None}, {"value_base64": "/wA="}]
    for offset, record in enumerate(sent):
        append("orders/2.json", json.dumps(record).encode() + b"\n")
        put("g/reject", f"orders 2 {offset} bad\n")
    append("g.dlq/0", b"no dead letter\n")
    assert_eq({"state": "none", "partitions": [{"partition": 0, "offset": 0, "done": []}]},
              status("g.dlq"))
    for errno_name, text in (("EINVAL", "start 0 3"), ("ENOENT", "start 0 4"), ("EINVAL", "go"),
                             ("ENOENT", "start 1 0"), ("EINVAL", "start 0"),
                             ("EINVAL", "start\nstart")):
        assert_errno(errno_name, command, "g.dlq", text)
    for text in "start 0 1", "start 0 1", "start":
        command("g.dlq", text)
    assert_eq(("finished", 2, 2), outcome("g.dlq"))
    got = records("orders/2.json")
    assert_eq([without_place(got[i]) for i in (1, 0, 2)], [without_place(r) for r in got[3:]])
    assert got[4]["timestamp"] > 1700000000000
    assert_eq(4, committed("g.dlq.redrive", "g.dlq"))


def check_stored_offsets():
    """The console of release 0.4.0 stored its progress in this form."""
    make_topic("old")
    make_topic("old.dlq")
    add_letters("old.dlq", *(("old", str(n)) for n in range(11)))
    make_group("old.dlq.redrive")
    put("old.dlq.redrive/commit", "old.dlq 0 5 sent 7 9\n")
    command("old.dlq", "start")
    assert_eq(("finished", 4, 4), outcome("old.dlq"))
    assert_eq(b"5\n6\n8\n10\n", read("old/0"))


def check_targets():
    make_topic("mixed")
    make_topic("plain")
    make_topic("table", 1, "cleanup.policy=compact")
    make_topic("small", 1, "max.message.bytes=10")
    os.mkdir(MNT + "/schemas/number")
    with open(MNT + "/schemas/number/1", "w", encoding="utf-8") as f:
        f.write('{"type":"number"}')
    make_topic("typed", 1, "schema=number")
    add_letters("mixed", ("gone", "a"), ("plain", "b"), ("table", "c"), ("small", "d" * 11),
                ("typed", "e"), ("typed", "1"), ("../plain", "f"))
    command("mixed", "start")
    assert_eq(("failed", 2, 6), outcome("mixed"))
    assert_eq('topic "gone" does not exist (dead letter 0:0)', status("mixed")["error"])
    assert_eq([[1, 1], [5, 6]], status("mixed")["partitions"][0]["done"])
    for errno_name, text in (("ENOENT", "start"), ("EINVAL", "start 0 2"),
                             ("EMSGSIZE", "start 0 3"), ("EBADMSG", "start 0 4")):
        assert_errno(errno_name, command, "mixed", text)
    make_topic("gone")
    command("mixed", "start")
    assert_eq(("failed", 1, 4), outcome("mixed"))
    assert_eq([b"a\n", b"b\n", b"1\n"], [read(name + "/0") for name in ("gone", "plain", "typed")])

    # An index finds a key only in the partition of its hash.
    append("gone/0.json", b'{"key":"anna","value":"v"}\n')
    put("g/reject", "gone 0 1\n")
    os.rmdir(topic("gone"))
    write_to(MNT + "/cluster/control", b"create gone num.partitions=7 key.index=true\n")
    command("g.dlq", "start 0 4 outdated")
    assert_eq((b"v\n", b""), (read("gone/keys/anna/value"), read("gone/0")))

    # The marks stay small enough for any client to commit.
    make_topic("gaps")
    add_letters("gaps", *[("absent", "x"), ("plain", "y")] * 1500)
    command("gaps", "start")
    _, sent, _ = outcome("gaps")
    assert 500 < sent < 1500 and len(get("gaps.redrive/offsets/gaps/0")) <= 4096
    make_topic("absent")
    command("gaps", "start")
    assert_eq(("finished", 3000 - sent, 3000 - sent), outcome("gaps"))
    assert_eq((b"x\n" * 1500, b"b\n" + b"y\n" * 1500), (read("absent/0"), read("plain/0")))


def check_groups():
    make_topic("shop")
    make_topic("retry")
    append("shop/0.json", b'{"value":"a","timestamp":1700000000000}\n{"value":"b"}\n')
    for offset, name in enumerate(("mail", "my bills")):
        make_group(name, "dlq=shared")
        put(name + "/reject", f"shop 0 {offset}\n")
    for text in "start", "start 0 0", "start group=mail", "start group=mail to=shop":
        assert_errno("EUSERS", command, "shared", text)
    assert_errors_line("EUSERS .*group my bills also consumes shop.*all-groups.*to=TOPIC")
    for errno_name, text in (("ENOENT", "start to=nowhere"), ("EINVAL", "start to=shared"),
                             ("EINVAL", "start 0 1 group=mail"), ("EINVAL", "start group=")):
        assert_errno(errno_name, command, "shared", text)
    command("shared", "start group=nobody")
    assert_eq(("finished", 0, 0), outcome("shared"))
    command("shared", "start group=my%20bills to=retry")
    assert_eq((("finished", 1, 1), b"b\n"), (outcome("shared"), read("retry/0")))
    for rounds in 1, 2:
        command("shared", "start all-groups")
        assert_eq(("finished", 1, 1), outcome("shared"))
        assert_eq({"redrive.group": "mail", "redrive.timestamp": "1700000000000",
                   "redrive.count": str(rounds)}, records("shop/0.json")[-1]["headers"])
        put("mail/reject", f"shop 0 {rounds + 1}\n")
    broker.restart()
    assert_eq(b"a\nb\na\na\n", read("shop/0"))


def check_keys():
    write_to(MNT + "/cluster/control", b"create people key.index=true\n")
    make_topic("latest", 1, "cleanup.policy=compact")
    make_group("crm")

    def fail(name, key, value):
        append(name + "/0.json", json.dumps({"key": key, "value": value}).encode() + b"\n")
        put("crm/reject", f"{name} 0 {records(name + '/0.json')[-1]['offset']}\n")

    for key in "same", "changed", "deleted", "erased":
        fail("people", key, "secret" if key == "erased" else key)
    fail("latest", "erased", "foreign")
    fail("people", "erased", "secret too")
    append("people/keys/changed/all", b"newer\n")
    os.unlink(topic("people/keys/deleted/value"))
    write_to(MNT + "/cluster/control", b"erase people erased\n")
    assert_eq(b"same\nchanged\ndeleted\nforeign\n\n", read("crm.dlq/all"))
    assert_errno("EEXIST", command, "crm.dlq", "start 0 1")
    command("crm.dlq", "start")
    assert_eq(("finished", 1, 4), outcome("crm.dlq"))
    broker.restart()
    assert_eq((3, b"newer\n"), (status("crm.dlq")["outdated"], read("people/keys/changed/value")))
    command("crm.dlq", "start outdated")
    assert_eq(("finished", 3, 3), outcome("crm.dlq"))
    assert_eq(["changed", "deleted", "same"], sorted(os.listdir(topic("people/keys"))))
    wait_until(lambda: b"erasing" not in read("people/status") + read("crm.dlq/status"), 30)
    run("grep", "-rq", "secret", DATA, status=1)


def check_permissions():
    for name in "dead", "open", "closed":
        make_topic(name)
        os.chmod(topic(name), 0o700)
    add_letters("dead", ("open", "a"), ("open", "b"), ("closed", "forged"))
    assert_errno("EACCES", as_user, ANNA, command, "dead", "start")
    write_to(MNT + "/cluster/acls", "".join(
        f"allow User:{uid} {what}\n" for uid in (ANNA, BOB)
        for what in ("read topic dead", "write topic open")).encode())
    assert_errno("EACCES", as_user, ANNA, command, "dead", "start")
    assert_errors_line("EACCES .*no write permission on topic closed")
    assert_eq((b"", False), (read("open/0"), os.path.exists(group("dead.redrive"))))
    for uid, offset in (ANNA, 0), (BOB, 0), (BOB, 1), (ANNA, 1):
        as_user(uid, command, "dead", f"start 0 {offset}")
    assert_eq((b"a\nb\n", b""), (read("open/0"), read("closed/0")))
    assert_eq(0, os.stat(group("dead.redrive")).st_uid)
    command("dead", "start 0 2")

    # The quota holds the second step back. By then, the user may no longer write.
    set_quotas(f"user={ANNA} producer_byte_rate=1")
    add_letters("dead", *[("open", "c")] * 600)
    as_user(ANNA, command, "dead", "start")
    wait_until(lambda: status("dead")["sent"] == 512)
    assert_errno("EBUSY", as_user, BOB, command, "dead", "start")
    assert_errno("EACCES", as_user, BOB, command, "dead", "cancel")
    assert_errno("EBUSY", put, "dead.redrive/seek", "dead earliest\n")
    write_to(MNT + "/cluster/acls", f"deny User:{ANNA} write topic open\n".encode())
    set_quotas(f"user={ANNA} producer_byte_rate=1000000")
    assert_eq(("failed", 512, 600), outcome("dead"))
    as_user(BOB, command, "dead", "start")
    assert_eq(("finished", 88, 88), outcome("dead"))
    assert_eq(b"a\nb\n" + b"c\n" * 600, read("open/0"))

    add_letters("dead", ("__consumer_offsets", "forged"))
    assert_errno("EACCES", command, "dead", "start")


def check_share():
    """One user's redrives are bounded, and do not lock out another user."""
    make_topic("blocked", 1, "min.insync.replicas=2")
    os.chmod(topic("blocked"), 0o777)
    names = [f"share{n}" for n in range(17)]
    for name in names:
        make_topic(name)
        add_letters(name, ("blocked", "x"))
    for name in names[:16]:
        command(name, "start")
    assert_errno("EBUSY", command, names[16], "start")
    as_user(BOB, command, names[16], "start")
    configure("blocked", "min.insync.replicas=1")
    assert_eq([("finished", 1, 1)] * 17, [outcome(name) for name in names])


def check_http(web):
    make_topic("web")
    make_topic("web.dlq")
    add_letters("web.dlq", ("web", "a"), ("web", "b"))
    path = "topics/web.dlq/redrive"
    assert_eq("none", web.get(path).json["state"])
    refused(400, web.post(path, {"offset": 1}), "partition and offset")
    refused(404, web.post("topics/missing/redrive", {}))
    refused(400, web.post(path, {"outdated": "yes"}), "true or false")
    refused(400, web.post(path, {"to": "web all-groups"}))
    refused(409, web.post("topics/shared/redrive", {}), "also consumes")
    answer = web.post("topics/shared/redrive", {"group": "my bills", "to": "retry"}).json
    assert_eq(("finished", "my bills", "retry"), (answer["state"], answer["group"], answer["to"]))
    answer = web.post(path, {"partition": 0, "offset": 1, "all_groups": True}).json
    assert_eq(("finished", [[1, 1]]), (answer["state"], answer["partitions"][0]["done"]))

    configure("web", "min.insync.replicas=2")
    assert_eq(2, web.post(path, {}).json["id"])
    wait_until(lambda: "min.insync.replicas" in (web.get(path).json["error"] or ""))
    refused(409, web.post(path, {}), "already running")
    broker.restart()
    wait_until(lambda: status("web.dlq")["state"] == "waiting")
    web.ask("DELETE", path)
    assert_eq(("canceled", 0, 1), outcome("web.dlq"))
    assert_eq(b"b\n", read("web/0"))


prepare_users()
with Broker() as broker, Web() as gateway:
    check_records()
    check_stored_offsets()
    check_targets()
    check_groups()
    check_keys()
    check_permissions()
    check_share()
    check_http(gateway)
