#!/usr/bin/env python3
# The quotas on groups, subjects and schemas hold on the mount and through both gateways.
import json

from clients import Kafka
from kafka_group_client import GroupClient
from logins import set_logins
from quotas import *
from web import Web, refused

GROUP_DENIED = 30


def schema(size):
    return b'{"title":"' + b"x" * (size - 12) + b'"}'


def register(path, size):
    with opened(f"{MNT}/schemas/{path}", os.O_WRONLY | os.O_CREAT) as fd:
        os.write(fd, schema(size))


def used(key):
    return usage(ANNA)[key]["used"]


def check_groups():
    as_user(ANNA, os.mkdir, MNT + "/groups/a")
    with contextlib.closing(GroupClient(kafka.port, str(ANNA), str(ANNA))) as c:
        wait_until(lambda: c.commit("b", "t", (0, 0, -1, "")) == [0])
        assert_eq([GROUP_DENIED], c.commit("c", "t", (0, 0, -1, "")))
    assert_errors_line(f"uid {ANNA} owns 2 groups, and 1 more would exceed its quota groups=2")
    assert_errno("EDQUOT", as_user, ANNA, os.mkdir, MNT + "/groups/c")
    refused(507, anna.get("topics/t/messages?group_id=c"), "quota groups=2")
    as_user(BOB, os.mkdir, MNT + "/groups/c")
    assert_errno("EDQUOT", os.chown, MNT + "/groups/c", ANNA, -1)
    os.chown(MNT + "/groups/a", BOB, -1)
    as_user(ANNA, os.rmdir, MNT + "/groups/b")
    assert_eq(0, used("groups"))
    os.chown(MNT + "/groups/c", ANNA, -1)


def check_schemas():
    as_user(ANNA, os.mkdir, MNT + "/schemas/a")
    assert_errno("EDQUOT", as_user, ANNA, os.mkdir, MNT + "/schemas/b")
    as_user(ANNA, register, "a/1", 600)
    assert_errno("EDQUOT", as_user, ANNA, register, "a/2", 401)
    body = json.dumps({"schemaType": "JSON", "schema": schema(500).decode()})
    answer = anna.ask("POST", "/subjects/a/versions", body, check=False)
    assert_eq((507, True), (answer.status, b"quota schema_bytes=1000" in answer.body))
    as_user(ANNA, register, "a/2", 400)
    assert_eq(200, anna.ask("DELETE", "/subjects/a/versions/2", check=False).status)
    assert_eq(1000, used("schema_bytes"), "a soft-deleted version still counts")
    os.chown(MNT + "/schemas/a", BOB, -1)
    assert_eq((0, 400), (used("subjects"), used("schema_bytes")))
    as_user(BOB, register, "a/3", 300)
    assert_errno("EDQUOT", os.chown, MNT + "/schemas/a", ANNA, -1)


prepare_users()
with Broker() as broker:
    set_logins("open")
    make_topic("t")
    with (Web("--tokens", TOKENS, token="0") as web, Kafka("--tokens", TOKENS) as kafka,
          contextlib.closing(web.another(str(ANNA))) as anna):
        set_quotas(f"user={ANNA} groups=2 subjects=1 schema_bytes=1000")
        assert_eq([{"groups": 2, "subjects": 1, "schema_bytes": 1000}],
                  [q["limits"] for q in json.loads(web.get("quotas").body)["quotas"]])
        check_groups()
        check_schemas()
    before = usage(ANNA)
    broker.restart()
    assert_eq(before, usage(ANNA))
