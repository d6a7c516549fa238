#!/usr/bin/env python3
# Users, ACLs and quotas are administered through HTTP. No name or value changes the meaning of the
# lines that the gateway writes, no response has a secret, and the audit topic names the caller.
import base64
import json
import os
from typing import Any

from logins import set_logins
from t import CASE_DIR, MNT, Broker, assert_eq, make_topic, read, skip, wait_until
from web import Client, Web, refused

ADMIN, PASSWORD = "admins-0123456789", 'p" uid=0 \\" #ä\\'
RULE = {
    "permission": "allow",
    "principal": "User:anna",
    "operation": "read",
    "resource_type": "group",
    "name": "g",
    "pattern_type": "literal",
}
AWKWARD = ["a b", "a ", " a", "a\\", "a\\ ", "a*", "a\\*", "*", "#a", '"a"', "remove", "<default>"]


def write(table: str, text: str) -> None:
    with open(f"{MNT}/cluster/{table}", "a", encoding="utf-8") as f:
        f.write(text)


def tables() -> list[bytes]:
    return [read("../cluster/" + name) for name in ("users", "acls", "quotas")]


def change(path: str, body: object) -> None:
    response = web.post(path, body)
    assert_eq(204, response.status, f"{body}: {response}")


def listed(table: str) -> Any:
    return web.get(table).json[table]


def reject(path: str, body: object, message: str, status: int = 400) -> None:
    before, response = tables(), web.post(path, body)
    refused(status, response, message)
    assert b"SECRET" not in response.body, response
    assert_eq(before, tables(), str(body))


def check_users() -> Client:
    change("users", {"password": PASSWORD, "name": "anna", "uid": 1001, "groups": [7, 5]})
    token = web.post("users", {"name": "anna", "generate_token": "ci"}).json["token"]
    credentials = ["SCRAM-SHA-256", "SCRAM-SHA-512", "token.ci"]
    anna = {"name": "anna", "uid": 1001, "gid": 1001, "groups": [5, 7], "credentials": credentials}
    assert_eq(anna, listed("users")[1])
    client = web.another(token)
    wait_until(lambda: client.get("me").status == 200)
    basic = "Basic " + base64.b64encode(f"anna:{PASSWORD}".encode()).decode()
    me = {"name": "anna", "uid": 1001, "gid": 1001, "limits": {}}
    assert_eq(me, client.get("me", Authorization=basic).json)
    assert token != web.post("users", {"name": "a/ü", "generate_token": ""}).json["token"]
    change("users/delete", {"name": "a/ü"})
    change("users/delete", {"name": "anna", "credentials": ["password"]})
    change("users", {"name": "anna", "groups": []})
    assert_eq([anna | {"groups": [], "credentials": ["token.ci"]}], listed("users")[1:])

    for name in ("", "remove", "remove anna", "#x", "x uid=5", "x\nanna", "anna\0", "*", "x" * 256):
        for path in ("users", "users/delete"):
            reject(path, {"name": name}, "name")
    reject("users", {"name": "\ufeffanna", "groups": [0]}, "byte-order mark")
    for password in ("SECRET\nremove anna", "SECRET\r", "SECRET" * 100, "", ["SECRET"]):
        reject("users", {"name": "anna", "password": password}, "^[^0-9]*password")
    reject("users", {"name": "anna", "SECRET": 1}, "unknown")
    reject("users", {"name": "anna", "generate_token": "a=SECRET0123456789 token.b"}, "label")
    reject("users", {"name": "anna", "uid": "5 gid=0"}, "whole number")
    reject("users", {"name": "anna", "groups": list(range(65))}, "at most 64")
    reject("users", {"name": "eve", "uid": 0, "generate_token": "x"}, "root", 403)
    for names in ([], [""], [" "], ["token.ci token"], ["token.ci,token"], None):
        reject("users/delete", {"name": "anna", "credentials": names}, "invalid request body")
    reject("users/delete", {"name": "nobody-here"}, "does not exist", 404)
    return client


def check_acls() -> None:
    own = listed("acls")
    for name in AWKWARD:
        rules = [RULE | {"name": name, "pattern_type": kind} for kind in ("literal", "prefixed")]
        if set(name) & set('*"'):
            reject("acls", {"acls": rules}, "only that exact text")
            escaped = "".join("\\" + char for char in name)
            write("acls", "".join(f"allow User:anna read group {escaped}{end}\n"
                                  for end in ("", "*")))
        else:
            change("acls", {"acls": rules})
        assert_eq(sorted(map(str, own + rules)), sorted(map(str, listed("acls"))))
        change("acls/delete", {"acls": rules})
    for field in RULE:
        for text in ("", "x\nallow User:* all cluster", "User:x all cluster/", "read,write/", 5):
            reject("acls", {"acls": [RULE, RULE | {field: text}]}, "invalid request body")
    reject("acls", {"acls": [{k: RULE[k] for k in list(RULE)[1:]}]}, "required")
    reject("acls", {"acls": []}, "at least one")
    reject("acls", {"acls": [RULE | {"name": "x" * 200}] * 5000}, "too many", 413)
    reject("acls/delete", {"acls": [own[0], RULE]}, "^rule 2: there is no such rule", 404)


def check_quotas(anna: Client) -> None:
    entities: list[dict[str, object]] = [{"client_id": name} for name in AWKWARD]
    entities += [{"client_id": "x partitions=1"},
                 {"default_user": True, "default_client_id": True}]
    for entity in entities:
        quota = entity | {"limits": {"producer_byte_rate": 2**63 - 1}}
        change("quotas", quota)
        assert_eq([quota], listed("quotas"))
        change("quotas/delete", entity)
    change("quotas", {"user": "anna", "limits": {"partitions": 5, "connections": 9}})
    change("quotas", {"user": "anna", "limits": {"connections": None, "consumer_byte_rate": 70}})
    limits = {"consumer_byte_rate": {"limit": 70, "delay_ms": 0}}
    assert_eq(limits | {"partitions": {"limit": 5, "used": 0}}, anna.get("me").json["limits"])
    one = {"limits": {"partitions": 1}}
    reject("quotas", one, "requires a user")
    reject("quotas", one | {"user": "*"}, "default_user")
    reject("quotas", one | {"user": "a\nuser=b"}, "control characters")
    reject("quotas", one | {"user": "x partitions=1"}, "no user can have")
    reject("quotas", one | {"default_user": False}, "must be true")
    reject("quotas", {"user": "anna", "limits": {}}, "at least one")
    reject("quotas", {"user": "anna", "limits": {"partitions": -1}}, "whole number")
    reject("quotas", {"user": "anna", "limits": {"partitions=1 connections": 1}}, "unknown")
    reject("quotas/delete", one | {"user": "anna"}, "unknown field")
    reject("quotas/delete", {"user": "bob"}, "no such quota", 404)


def check_marked_topics(anna: Client) -> None:
    make_topic("open")
    make_topic("shut")
    write("acls", "deny User:anna all topic shut\n")
    for query, marks in (("", [None, None]), ("?check_access=true", [None, True])):
        found = {t["topic"]: t.get("denied") for t in anna.get("topics" + query).json["topics"]}
        assert_eq(marks, [found["open"], found["shut"]])


def audited() -> list[Any]:
    return [json.loads(line) for line in read("__topicfs_audit/0").splitlines()]


if os.geteuid():
    skip("needs root")
os.umask(0o022)
os.chmod(CASE_DIR, 0o755)
with Broker("--set", "mount.kernel.permissions=false"):
    set_logins("open")
    write("users", f"admin uid=1000 token={ADMIN}\n")
    write("acls", "allow User:admin alter,alter-configs cluster\n")
    with Web("--users", token=ADMIN) as web:
        user = check_users()
        check_acls()
        check_quotas(user)
        check_marked_topics(user)
    wait_until(lambda: any(record["resource"] == "shut" for record in audited()))
    actions = {record["action"] for record in audited() if record["user"] == "admin"}
    assert_eq({"user.change", "acl.change", "quota.change"}, actions)
    assert b"SECRET" not in read("../errors")
