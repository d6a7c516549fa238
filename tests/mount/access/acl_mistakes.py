#!/usr/bin/env python3
# flags: follower thin
# Every interface rejects a rule whose name looks like a list, a pattern or quoted text. An escaped
# name is stored, survives a restart, and is listed in a form that can be written back.
from clients import Kafka, short
from kafka_wire import Connection, array, error_at, pack
from t import Broker, append, assert_eq, assert_errno, assert_errors_line, read
from web import Web, refused

ACLS = "../cluster/acls"
GROUP, LITERAL, READ, DENY, INVALID_REQUEST = 3, 3, 3, 2, 42
MISTAKES = (("User:dora,carl", "g", "one rule for each name"), ("User:dora*", "g", "or a Group"),
            ("User:*", "a,b", "one rule for each name"), ("User:dora", "*.audit", "use a prefix"),
            ("User:dora", '"g"', "remove the quotes"), ("User:'bob'", "g", "remove the quotes"),
            ("User:dora;carl", "g", "one rule for each name"))
ESCAPED = [rb"deny User:* read group a\,b\**", rb"deny User:dora\,carl read group *"]


def create_with_kafka(via: Connection, principal: str, name: str) -> int:
    rule = (pack("b", GROUP) + short(name.encode()) + pack("b", LITERAL) +
            short(principal.encode()) + short(b"*") + pack("bb", READ, DENY))
    return error_at(via.ask(30, 1, array(rule)), 8)


def as_json(principal: str, name: str) -> dict:
    return {"acls": [{"permission": "deny", "principal": principal, "operation": "read",
                      "resource_type": "group", "name": name}]}


with Broker(), Web() as web, Kafka() as kafka:
    for user, group, remedy in MISTAKES:
        assert_errno("EINVAL", append, ACLS, f"deny {user} read group {group}\n".encode())
        assert_errors_line(remedy)
        refused(400, web.post("acls", as_json(user, group)), remedy)
        assert_eq(INVALID_REQUEST, create_with_kafka(Connection(kafka.port), user, group))
    assert_errno("EINVAL", append, ACLS, b"deny User:a\\,b,c read group g\n")
    assert_errno("EINVAL", append, ACLS, b"deny User:bob read topic .*\n")
    assert_errors_line("only names that start with a dot")
    for rule in b"deny User:bob read topic \\.*\n", b"deny User:o\\'hara\\; read topic a.*\n":
        append(ACLS, rule)
        assert_eq(rule, read(ACLS))
        append(ACLS, b"remove " + rule)
    assert_eq(b"", read(ACLS))
    append(ACLS, b"\n".join(ESCAPED) + b"\n")
with Broker(), Kafka() as kafka:
    assert_eq(ESCAPED, sorted(read(ACLS).splitlines()))
    append(ACLS, read(ACLS))
    append(ACLS, b"remove deny User:dora,carl read group *\n")
    assert_eq(ESCAPED[:1], read(ACLS).splitlines())
    assert_eq(0, create_with_kafka(Connection(kafka.port), "User:*", "*"))
