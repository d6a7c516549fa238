#!/usr/bin/env python3
# flags: follower
# A login gets no records by creating a name first: neither by a lookup, nor a name that a rule
# gives to others, nor another user's default topic for dead letters.
import os

from clients import Kafka, short
from kafka_wire import Connection, array, error_at, pack, settled
from logins import set_logins, write_users
from t import (Broker, append, assert_eq, assert_errno, assert_errors_line, make_group,
               make_topic, put, read, skip, topic, wait_until)
from web import Web, refused

TOKEN = "-0123456789abcdef"  # follows the name of each user
BOB, TOPIC_DENIED, GROUP_DENIED = 3002, 29, 30
RULES = """allow User:shop write topic payments
allow User:shop all topic shop.*
allow User:shop read topic read-only
allow User:shop write topic *
allow User:shop write subject payments
allow User:shop write transactional-id shop
allow User:shop read group shared
allow User:carl read group shared
allow User:bob describe topic payments
allow User:bob read topic t
allow User:carl read topic t
allow User:shop read topic t
"""


def looks_up(user: str, name: str) -> bool:
    """Requests the topic's metadata, and returns whether that has created it."""
    response = logins[user].ask(3, 1, array(short(name.encode())))
    is_created = os.path.exists(topic(name))
    assert is_created or pack("h", TOPIC_DENIED) + short(name.encode()) in response, response
    return is_created


def commit(user: str, group: bytes) -> int:
    offsets = array(short(b"t") + array(pack("iq", 0, 0) + short(b"")))
    body = short(group) + pack("i", -1) + short(b"") + offsets
    return settled(lambda: error_at(logins[user].ask(8, 5, body), -2))


def check_lookups() -> None:
    assert not looks_up("bob", "payments") and not looks_up("bob", "unreserved")
    assert_errors_line("unreserved does not exist, and a login needs a `create` ACL")
    assert not looks_up("shop", "payments")
    assert looks_up("shop", "shop.orders")
    set_logins("open")
    assert looks_up("bob", "open")
    set_logins("private")


def check_reserved() -> None:
    for name in "payments", "shop.new":
        refused(403, bob.post("topics", {"name": name}), "reserves the name")
    assert_eq(403, bob.post("/subjects/payments/versions", {"schema": '"int"'}).status)
    assert_eq(53, error_at(logins["bob"].ask(22, 0, short(b"shop") + pack("i", 60000)), 4))
    assert_eq(GROUP_DENIED, commit("bob", b"shared"))
    assert_eq([0, 0, 0], [commit("carl", b"shared"), commit("shop", b"shared"),
                          commit("bob", b"bobs")])
    for name in "read-only", "unreserved":
        assert_eq(201, bob.post("topics", {"name": name}).status)
    # The broker creates a topic for dead letters in the name of the group's owner.
    put("bobs/config", "dlq=payments\n")
    assert_errno("EACCES", put, "bobs/reject", "t 0 0\n")
    assert not os.path.exists(topic("payments"))
    assert_eq(201, web.another("shop" + TOKEN).post("topics", {"name": "payments"}).status)


def check_dead_letters() -> None:
    make_topic("secret")
    os.chmod(topic("secret"), 0o755)
    append("secret/0", b"first\nsecond\n")
    make_group("billing")
    assert_eq(201, bob.post("topics", {"name": "billing.dlq"}).status)
    assert_errno("EACCES", put, "billing/reject", "secret 0 0\n")
    assert_errors_line(f"billing.dlq belongs to uid {BOB}, who may not read secret")
    assert_eq(b"", read("billing.dlq/0"))
    put("billing/reject", "t 0 0\n")
    put("billing/config", "dlq=billing.dlq\n")
    put("billing/reject", "secret 0 0\n")
    assert_eq(b"public\nfirst\n", read("billing.dlq/0"))


if os.geteuid():
    skip("needs root")
with Broker():
    make_topic("t")
    append("t/0", b"public\n")
    write_users("\n".join(f"{name} uid={3001 + i} token={name}{TOKEN}"
                          for i, name in enumerate(("shop", "bob", "carl"))))
    append("../cluster/acls", RULES.encode())
    with Web("--users") as web, Kafka("--users") as kafka:
        bob = web.another("bob" + TOKEN)
        wait_until(lambda: bob.get("me").status == 200)
        logins = {name: Connection(kafka.port, name, name + TOKEN)
                  for name in ("shop", "bob", "carl")}
        check_lookups()
        check_reserved()
        check_dead_letters()
