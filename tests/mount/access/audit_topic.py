#!/usr/bin/env python3
# Changes through the mount, HTTP and Kafka reach the audit topic with their user, once and in
# order, also if the broker is killed. No user can write to the topic, and other users need an ACL
# to read it.
import json
import os
from collections.abc import Callable

from clients import Kafka
from kafka_administration import BROKER, Administrator
from kafka_wire import batch
from t import (
    CASE_DIR,
    MNT,
    Broker,
    Child,
    append,
    assert_eq,
    assert_errno,
    assert_errors_line,
    configure,
    group,
    make_topic,
    put,
    read,
    skip,
    topic,
    wait_until,
)
from web import Web

AUDIT, ANNA, BOB = "__topicfs_audit", 2500, 2600
seen = 0


def as_user(uid: int, call: Callable, *args):
    def switch():
        os.setgroups([])
        os.setresgid(uid, uid, uid)
        os.setresuid(uid, uid, uid)
        return call(*args)

    with Child(switch) as child:
        return child.result()


def write(path: str, text: str) -> None:
    with open(f"{MNT}/{path}", "ab", buffering=0) as f:
        f.write(text.encode())


def read_one(path: str) -> bytes:
    with open(path, "rb", buffering=0) as f:
        return f.read(1000)


def is_drained(name: str = AUDIT) -> bool:
    with open(MNT + "/metrics", encoding="utf-8") as f:
        return f'topicfs_audit_pending_records{{topic="{name}"}} 0\n' in f.read()


def news() -> list[dict]:
    global seen
    wait_until(is_drained)
    records = [json.loads(line) for line in read(AUDIT + "/0").splitlines()]
    assert_eq(list(range(1, len(records) + 1)), [r["seq"] for r in records])
    records, seen = records[seen:], len(records)
    return records


def expect(uid: int, *wanted: tuple[str, str | None, dict]) -> None:
    got = [(r["uid"], r["action"], r["resource"], r["details"]) for r in news()]
    assert_eq([(uid, *w) for w in wanted], got)


def owned(mode: str = "0755") -> dict:
    return {"owner": ANNA, "group": ANNA, "mode": mode}


def use_the_mount() -> None:
    os.umask(0o022)
    make_topic("t", 2)
    append("t/0", b"x\n")
    os.chmod(topic("t"), 0o750)
    write("cluster/control", "delete-records t 0 latest\n")
    assert_errno("EINVAL", configure, "t", "retention.ms=never")
    assert_errno("EPERM", configure, "t", "num.partitions=1")
    os.rmdir(topic("t"))
    os.mkdir(group("g"))
    put("g/config", "commit=manual\n")
    os.chmod(group("g"), 0o700)
    os.rmdir(group("g"))
    os.mkdir(MNT + "/schemas/s")
    write("schemas/s/1", '"string"\n')
    write("schemas/s/config", "compatibility=full\n")
    os.chmod(MNT + "/schemas/s", 0o700)
    os.unlink(MNT + "/schemas/s/1")
    os.rmdir(MNT + "/schemas/s")


if os.geteuid():
    skip("acting as other users requires root")
os.chmod(CASE_DIR, 0o755)
with Broker() as broker:
    make_topic("before")
    assert_eq(["before"], os.listdir(topic("")))
    write("cluster/users", f"anna uid={ANNA} password=very-secret\n")
    records = news()
    assert_eq({(0, "root", "user.change")}, {(r["uid"], r["user"], r["action"]) for r in records})
    assert "anna" in str(records) and b"very-secret" not in read(AUDIT + "/0")

    as_user(ANNA, use_the_mount)
    expect(
        ANNA,
        ("topic.create", "t", {"partitions": 1, **owned(), "settings": {}}),
        ("topic.config", "t", {"settings": {"num.partitions": "2"}}),
        ("topic.permissions", "t", {"mode": "0750"}),
        ("topic.delete-records", "t", {"partition": 0, "before": 1}),
        ("topic.delete", "t", {}),
        ("group.create", "g", owned()),
        ("group.config", "g", {"settings": {"commit": "manual"}}),
        ("group.permissions", "g", {"mode": "0700"}),
        ("group.delete", "g", {}),
        ("subject.create", "s", owned()),
        ("schema.register", "s", {"version": 1}),
        ("subject.config", "s", {"settings": {"compatibility": "full"}}),
        ("subject.permissions", "s", {"mode": "0700"}),
        ("schema.delete", "s", {"version": 1}),
        ("subject.delete", "s", {}),
    )
    assert_eq("anna", json.loads(read(AUDIT + "/0").splitlines()[-1])["user"])

    with open(CASE_DIR + "/tokens", "w", encoding="utf-8") as tokens:
        tokens.write(f"bobs-token {BOB}:{BOB}\n")
    with Web("--tokens", CASE_DIR + "/tokens", token="bobs-token") as web:
        assert_eq(201, web.post("topics", {"name": "h"}).status)
    assert_eq([(BOB, None, "h")], [(r["uid"], r["user"], r["resource"]) for r in news()])
    with Kafka() as gateway:
        admin = Administrator(gateway.port)
        assert_eq(0, admin.create("dry", dry=True))
        assert_eq(0, admin.delete("h"))
        assert admin.delete(AUDIT) and admin.produce(AUDIT.encode(), batch([b"forged"]))
        assert_eq(0, admin.alter("", ("log.retention.ms", 0, "5000000"), kind=BROKER))
    expect(
        0,
        ("topic.delete", "h", {}),
        ("broker.config", None, {"settings": {"log.retention.ms": "5000000"}}),
    )

    assert_errno("EPERM", append, AUDIT + "/0", b"forged\n")
    os.mkdir(MNT + "/transactions/x")
    with open(MNT + "/transactions/x/control", "r+b", buffering=0) as control:
        control.write(b"begin\n")
        assert_errno("EPERM", write, f"transactions/x/topics/{AUDIT}/0", "forged\n")
        assert_errors_line(f"transactions/x/topics/{AUDIT}/0: .*internal")
    assert_errno("EPERM", write, "cluster/control", f"delete-records {AUDIT} 0 1\n")
    assert_errno("EPERM", os.chmod, topic(AUDIT), 0o777)
    assert_errno("EPERM", os.rmdir, topic(AUDIT))
    assert_errno("EPERM", configure, AUDIT, "cleanup.policy=compact")
    assert_errno("EACCES", as_user, ANNA, read, AUDIT + "/0")
    write("cluster/acls", f"allow User:anna read,write topic {AUDIT}\n")
    write("cluster/quotas", "user=anna partitions=5\n")
    configure(AUDIT, "retention.ms=-1")
    actions = ["acl.change", "acl.change", "quota.change", "topic.config"]
    assert_eq(actions, [r["action"] for r in news()])
    assert_eq(read(AUDIT + "/0"), as_user(ANNA, read, AUDIT + "/0"))
    assert_errno("EPERM", as_user, ANNA, append, AUDIT + "/0", b"forged\n")

    # A consumer group can read the topic, but cannot send its dead letters there.
    as_user(ANNA, os.mkdir, group("siem"))
    stream = group(f"siem/topics/{AUDIT}@commit=next-read")
    assert as_user(ANNA, read_one, stream).startswith(b'{"seq":1,')
    put("siem/commit", f"{AUDIT} 0 1\n")
    os.mkdir(group("letters"))
    put("letters/config", f"dlq={AUDIT}\n")
    append("before/0", b"forged\n")
    assert_errno("EACCES", put, "letters/reject", "before 0 0\n")
    news()

    for i in range(3):
        os.mkdir(topic(f"k{i}"))
        broker.kill()
        broker.start()
    assert_eq(["k0", "k1", "k2"], [r["resource"] for r in news()])
