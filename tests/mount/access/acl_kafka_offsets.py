#!/usr/bin/env python3
# Deleting a group's offsets needs `delete` on the group, and fails for a topic that is denied.
# A SASL/PLAIN login cannot act as another user.
import os

from clients import Kafka
from logins import set_logins
from quotas import as_user
from share_client import ShareClient
from t import (
    CASE_DIR,
    MNT,
    Broker,
    append,
    assert_eq,
    assert_errno,
    make_topic,
    read,
    skip,
)

UNKNOWN_TOPIC, TOPIC_DENIED, DENIED, LOGIN_FAILED = 3, 29, 30, 58
EXPECTED = {
    "": DENIED,
    "allow delete": 0,
    "allow read": DENIED,
    "allow delete,deny read": 0,
    "allow read,deny delete": DENIED,
    "allow all,deny delete": DENIED,
}


def make_group(name: str, rules: str, config: bytes) -> None:
    os.mkdir(f"{MNT}/groups/{name}")
    append(f"../groups/{name}/config", config)
    append(f"../groups/{name}/seek", b"t 0 1\n")
    for effect, op in (rule.split() for rule in rules.split(",") if rule):
        append("../cluster/acls", f"{effect} User:1001 {op} group {name}\n".encode())


def has_offset(group: str, topic: str = "t") -> bool:
    path = f"../groups/{group}/offsets/{topic}/0"
    return os.path.exists(f"{MNT}/topics/{path}") and read(path) == b"1\n"


def forget(client: ShareClient, group: str, *topics: str) -> list[int]:
    got = client.call("DeleteShareGroupOffsets", 0, GroupId=group,
                      Topics=[{"Name": name} for name in topics])
    return [t["ErrorCode"] for t in got["Topics"]]


def check_topic_rule(client: ShareClient, op: str) -> None:
    """The topic `private` has no rule, and only its mode keeps the user out."""
    name, group, queue = f"no-{op}", f"g-{op}", f"q-{op}"
    make_topic(name)
    append(name + "/0", b"x\n")
    append("../cluster/acls", f"deny User:1001 {op} topic {name}\n".encode())
    make_group(group, "allow all", b"auto.offset.reset=earliest\n")
    make_group(queue, "allow all", b"mode=queue\n")
    assert_eq([TOPIC_DENIED, UNKNOWN_TOPIC], forget(client, queue, name, "missing"))
    for each in (group, queue):
        append(f"../groups/{each}/seek", f"{name} 0 1\nprivate 0 1\n".encode())
    assert_eq([TOPIC_DENIED], client.delete_offsets(group, name, 0))
    assert_eq([TOPIC_DENIED], client.commit(group, name, (0, 1, -1, "")))
    assert_eq(TOPIC_DENIED, client.call("ConsumerGroupHeartbeat", 1, GroupId=group, MemberId="m",
                                        SubscribedTopicNames=["t", name])["ErrorCode"])
    assert_eq([0], client.delete_offsets(group, "private", 0))
    assert_eq([TOPIC_DENIED, 0], forget(client, queue, name, "private"))
    for file in ("seek", "commit"):
        as_user(1001, assert_errno, "EACCES", append, f"../groups/{group}/{file}",
                f"{name} 0 0\n".encode())
    for each in (group, queue):
        assert_eq([True, False], [has_offset(each, name), has_offset(each, "private")])


if os.geteuid():
    skip("needs root")
os.umask(0o077)
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.write("root-token root\n1001-token 1001:1001\n")
with Broker("--set", "mount.kernel.permissions=false"), Kafka("--tokens", "tokens") as kafka:
    set_logins("open")
    make_topic("t")
    append("t/0", b"x\n")
    append("../cluster/acls", b"allow User:1001 read topic t\n")
    client = ShareClient(kafka.port, "1001", "1001-token")
    for i, (rules, error) in enumerate(EXPECTED.items()):
        make_group(f"g{i}", rules, b"auto.offset.reset=earliest\n")
        make_group(f"q{i}", rules, b"mode=queue\n")
        assert_eq(error or [0], client.delete_offsets(f"g{i}", "t", 0), rules)
        got = client.call("DeleteShareGroupOffsets", 0, GroupId=f"q{i}", Topics=[{"Name": "t"}])
        assert_eq([error] if error else [0, 0],
                  [got["ErrorCode"], *(t["ErrorCode"] for t in got["Topics"])], rules)
        assert_eq([bool(error)] * 2, [has_offset(f"g{i}"), has_offset(f"q{i}")], rules)
    # `delete` permits no other change.
    assert_eq([DENIED], client.commit("g1", "t", (0, 1, -1, "")))
    assert_eq([0], client.commit("g4", "t", (0, 0, -1, "")))

    make_topic("private")
    append("private/0", b"x\n")
    for denied in ("read", "describe", "all"):
        check_topic_rule(client, denied)

    for acts_as, error in (("1001", 0), ("root", LOGIN_FAILED), ("100", LOGIN_FAILED)):
        assert_eq(error, ShareClient(kafka.port).log_in("1001", "1001-token", acts_as))
