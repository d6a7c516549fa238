#!/usr/bin/env python3
# flags: timeout=180 follower remote
# The mount, HTTP and Kafka agree on every permission. Each operation of the table is tried in each
# way by five users, on a resource of its own:
#
#   allowed    has a rule for this operation only, and the mode is 700
#   denied     owns the resource, which has mode 777, but a rule denies this operation
#   neighbor   has rules for all operations that do not imply this one, and the mode is 700
#   stranger   has no rule, and the mode is 700
#   visitor    has no rule, and the mode is 777
import errno
import os
from collections.abc import Callable
from typing import NamedTuple

from clients import Kafka, short
from kafka_wire import Connection, array, batch, compact, error_at, fetch_body, pack, settled, sized
from logins import set_logins
from t import CASE_DIR, MNT, TOPICFS, Broker, Child, assert_eq, errors_lines, skip
from web import Client, Web

USERS = {"allowed": 1001, "denied": 1002, "neighbor": 1003, "stranger": 1004, "visitor": 1005}
DIRECTORIES = {
    "topic": "topics",
    "group": "groups",
    "subject": "schemas",
    "transactional-id": "transactions",
}
OPERATIONS = ["read", "write", "delete", "alter", "describe", "describe-configs", "alter-configs"]
IS_CLUSTER = os.path.basename(TOPICFS) == "follower"
KAFKA_DENIALS = (29, 30, 31, 53)
ANY_ACL = pack("bhbhhbb", 1, -1, 1, -1, -1, 1, 1)
SOME_ACL = b"\2" + short(b"x") + b"\3" + short(b"User:x") + short(b"*") + b"\3\3"
FIRST = array(short(b"open") + array(pack("i", 0)))
OFFSET = array(short(b"open") + array(pack("iq", 0, 1) + short(b"")))
RULE = {
    "permission": "allow",
    "principal": "User:x",
    "operation": "read",
    "resource_type": "topic",
    "name": "x",
}
SCHEMA = '["string","null"]'


def put(path: str, text: str, flags: int = os.O_WRONLY | os.O_APPEND) -> None:
    fd = os.open(f"{MNT}/{path}", flags, 0o644)
    try:
        os.write(fd, text.encode())
    finally:
        os.close(fd)


def get(path: str) -> None:
    with open(f"{MNT}/{path}", "rb", buffering=0) as f:
        f.read(100)


def setting(kind: int, name: bytes, key: bytes, value: bytes) -> bytes:
    return array(bytes([kind]) + short(name) + array(short(key) + b"\0" + short(value))) + b"\0"


def join(name: bytes) -> bytes:
    protocols = array(short(b"range") + sized(b""))
    return short(name) + pack("i", 60000) + short(b"") + short(b"consumer") + protocols


def first_of(name: bytes, fields: bytes) -> bytes:
    return array(short(name) + array(pack("i", 0) + fields))


def ask(via: Connection, key: int, version: int, body: bytes, position: int) -> int:
    return error_at(via.ask(key, version, body), position)


class Row(NamedTuple):
    """`n` is the resource's name. A way is None if it does not offer the operation."""

    kind: str
    operation: str
    is_open_to_visitors: bool
    mount: Callable[[str], object]
    http: tuple[str, str, object] | None
    kafka: Callable[[Connection, bytes], int] | None


# fmt: off
TABLE = [
    Row("topic", "read", True, lambda n: get(f"topics/{n}/0"),
        ("GET", "topics/{}/messages?timeout=0", None),
        lambda k, n: ask(k, 1, 4, fetch_body(n, 0), 18 + len(n))),
    Row("topic", "write", True, lambda n: put(f"topics/{n}/by-key/k", "x\n"),
        ("POST", "topics/{}/messages", {"value": "x"}),
        lambda k, n: k.produce(n, batch([b"x"]))),
    Row("topic", "write", True, lambda n: put(f"topics/{n}/producers/p", "x\n"),
        ("PATCH", "topics/{}/producers/p", "x\n"), None),
    Row("topic", "describe", True, lambda n: get(f"topics/{n}/status"),
        ("GET", "topics/{}/consumers", None),
        lambda k, n: ask(k, 2, 1, pack("i", -1) + first_of(n, pack("q", -1)), 14 + len(n))),
    Row("topic", "describe-configs", True, lambda n: get(f"topics/{n}/config"),
        ("GET", "topics/{}", None),
        lambda k, n: ask(k, 32, 1, array(b"\2" + short(n) + pack("i", -1)) + b"\0", 8)),
    Row("topic", "alter-configs", False,
        lambda n: put(f"topics/{n}/config", "retention.ms=99999\n"),
        ("PATCH", "topics/{}", {"config": {"retention.ms": 99999}}),
        lambda k, n: ask(k, 44, 0, setting(2, n, b"retention.ms", b"99999"), 8)),
    Row("topic", "alter", False, lambda n: put(f"topics/{n}/config", "num.partitions=2\n"),
        ("PATCH", "topics/{}", {"config": {"num.partitions": 2}}),
        lambda k, n: ask(k, 37, 0, array(short(n) + pack("ii", 2, -1)) + pack("ib", 9000, 0),
                         10 + len(n))),
    Row("topic", "delete", False, lambda n: os.rmdir(f"{MNT}/topics/{n}"),
        ("DELETE", "topics/{}", None),
        lambda k, n: ask(k, 20, 1, array(short(n)) + pack("i", 9000), -2)),
    Row("topic", "delete", False, lambda n: put("cluster/control", f"delete-records {n} 0 1\n"),
        None, lambda k, n: ask(k, 21, 0, first_of(n, pack("q", 1)) + pack("i", 9000), -2)),
    Row("topic", "create", True, lambda n: os.mkdir(f"{MNT}/topics/{n}"),
        ("POST", "topics", {"name": "{}"}),
        lambda k, n: ask(k, 19, 2, array(short(n) + pack("ihii", 1, -1, 0, 0))
                         + pack("ib", 9000, 0), 10 + len(n))),
    Row("topic", "all", False, lambda n: os.chmod(f"{MNT}/topics/{n}", 0o750), None, None),
    Row("group", "read", True, lambda n: put(f"groups/{n}/commit", "open 0 1\n"),
        ("POST", "consumer-groups/{}/offsets",
         {"topic": "open", "partitions": [{"partition": 0, "offset": 1}]}),
        lambda k, n: ask(k, 8, 2, short(n) + pack("ihq", -1, 0, -1) + OFFSET, -2)),
    Row("group", "read", True, lambda n: get(f"groups/{n}/topics/open@commit=next-read"),
        ("GET", "topics/open/messages?group_id={}&timeout=0", None),
        lambda k, n: ask(k, 11, 0, join(n), 0)),
    Row("group", "describe", True, lambda n: get(f"groups/{n}/lag"), None,
        lambda k, n: ask(k, 9, 1, short(n) + FIRST, -2)),
    Row("group", "describe", True, lambda n: get(f"groups/{n}/state"), None,
        lambda k, n: ask(k, 15, 0, array(short(n)), 4)),
    Row("group", "describe-configs", True, lambda n: get(f"groups/{n}/config"),
        ("GET", "consumer-groups/{}", None), None),
    Row("group", "alter-configs", False,
        lambda n: put(f"groups/{n}/config", "session.timeout.ms=9000\n"),
        ("PATCH", "consumer-groups/{}", {"config": {"session.timeout.ms": 9000}}),
        lambda k, n: ask(k, 44, 0, setting(32, n, b"share.auto.offset.reset", b"earliest"), 8)),
    Row("group", "delete", False, lambda n: os.rmdir(f"{MNT}/groups/{n}"),
        ("DELETE", "consumer-groups/{}", None),
        lambda k, n: ask(k, 42, 0, array(short(n)), -2)),
    Row("group", "create", True, lambda n: os.mkdir(f"{MNT}/groups/{n}"),
        ("POST", "consumer-groups", {"group_id": "{}"}),
        lambda k, n: ask(k, 8, 2, short(n) + pack("ihq", -1, 0, -1) + OFFSET, -2)),
    Row("transactional-id", "write", True,
        lambda n: put(f"transactions/{n}/control", "begin\n", os.O_RDWR), None,
        lambda k, n: ask(k, 22, 0, short(n) + pack("i", 60000), 4)),
    Row("transactional-id", "describe", True, lambda n: get(f"transactions/{n}/state"), None,
        lambda k, n: ask(k, 65, 0, b"\0\2" + compact(n) + b"\0", 6) % 105),  # has no producer
    Row("transactional-id", "create", True, lambda n: os.mkdir(f"{MNT}/transactions/{n}"), None,
        lambda k, n: ask(k, 22, 0, short(n) + pack("i", 60000), 4)),
    Row("transactional-id", "delete", False, lambda n: os.rmdir(f"{MNT}/transactions/{n}"), None,
        None),
    Row("subject", "read", True, lambda n: get(f"schemas/{n}/1"),
        ("GET", "/subjects/{}/versions/1", None), None),
    Row("subject", "write", True, lambda n: put(f"schemas/{n}/2", SCHEMA, os.O_WRONLY | os.O_CREAT),
        ("POST", "/subjects/{}/versions", {"schema": SCHEMA}), None),
    Row("subject", "delete", True, lambda n: os.unlink(f"{MNT}/schemas/{n}/1"),
        ("DELETE", "/subjects/{}/versions/1", None), None),
    Row("subject", "alter-configs", True,
        lambda n: put(f"schemas/{n}/config", "compatibility=none\n", os.O_WRONLY | os.O_CREAT),
        ("PUT", "/config/{}", {"compatibility": "NONE"}), None),
    Row("subject", "create", True, lambda n: os.mkdir(f"{MNT}/schemas/{n}"),
        ("POST", "/subjects/{}/versions", {"schema": SCHEMA}), None),
    Row("cluster", "describe", False, lambda n: get("cluster/acls"), ("GET", "acls", None),
        lambda k, n: ask(k, 29, 1, ANY_ACL, 4)),
    Row("cluster", "alter", False,
        lambda n: put("cluster/acls", "allow User:x read topic x\n"),
        ("POST", "acls", {"acls": [RULE]}),
        lambda k, n: ask(k, 30, 1, array(SOME_ACL), 8)),
    Row("cluster", "describe", False, lambda n: get("cluster/users"), ("GET", "users", None), None),
    Row("cluster", "alter", False, lambda n: put("cluster/users", "x groups=7\n"),
        ("POST", "users", {"name": "x", "groups": [7]}), None),
    Row("cluster", "describe-configs", False, lambda n: get("cluster/quotas"),
        ("GET", "quotas", None), None),
    Row("cluster", "alter-configs", False, lambda n: put("cluster/quotas", "user=x partitions=1\n"),
        ("POST", "quotas", {"user": "x", "limits": {"partitions": 1}}), None),
    Row("cluster", "alter", False, lambda n: put("cluster/control", "elect all\n"), None,
        lambda k, n: ask(k, 43, 1, pack("bii", 0, -1, 9000), 4)),
    Row("cluster", "alter-configs", False,
        lambda n: put("schemas/@config", "compatibility=backward\n"),
        ("PUT", "/config", {"compatibility": "BACKWARD"}),
        lambda k, n: ask(k, 44, 0, setting(4, b"", b"log.retention.ms", b"9999999"), 8)),
]
# fmt: on


def implies(granted: str, row: Row) -> bool:
    if row.kind == "cluster":
        return granted in (row.operation, row.operation.replace("describe", "alter"))
    if (row.kind, row.operation, granted) == ("subject", "read", "write"):
        return True
    return granted == row.operation or row.operation.startswith("describe")


def rules_of(row: Row, prefix: str) -> list[str]:
    on = row.kind if row.kind == "cluster" else f"{row.kind} {prefix}*"
    others = ",".join(each for each in OPERATIONS if not implies(each, row))
    rules = [f"allow User:allowed {row.operation}", "allow User:denied all"]
    rules.append(f"deny User:denied {row.operation}")
    rules += [f"allow User:neighbor {others}"] if others else []
    # Anyone may create a resource, unless a rule denies it.
    rules += ["deny User:neighbor create", "deny User:stranger all"] * (row.operation == "create")
    return [f"{rule} {on}\n" for rule in rules]


def become(uid: int, call: Callable[..., object], *args: object) -> None:
    os.setgroups([])
    os.setgid(uid)
    os.setuid(uid)
    os.umask(0)
    call(*args)


def make(row: Row, name: str, user: str) -> None:
    if row.kind == "cluster" or row.operation == "create":
        return
    path = f"{MNT}/{DIRECTORIES[row.kind]}/{name}"
    mode = 0o777 if user in ("denied", "visitor") else 0o700
    if user == "denied":
        Child(become, USERS[user], os.mkdir, path, mode).result()
    else:
        os.mkdir(path, mode)
    if row.kind == "topic":
        put(f"topics/{name}/0", "x\n")
    if row.kind == "subject":
        put(f"schemas/{name}/1", '"string"', os.O_WRONLY | os.O_CREAT)


def by_mount(row: Row, name: str, user: str) -> bool:
    try:
        Child(become, USERS[user], row.mount, name).result()
    except PermissionError as e:
        # As in any sticky directory and for any chmod, only a rule causes EACCES.
        is_ownership = row.operation in ("delete", "all") and user != "denied"
        assert e.errno == errno.EACCES or is_ownership, (name, e)
        return False
    return True


def by_http(row: Row, name: str, user: str) -> bool:
    assert row.http
    method, path, body = row.http
    if isinstance(body, dict):
        body = {key: name if value == "{}" else value for key, value in body.items()}
    response = web_of[user].ask(method, path.format(name), body, {"Upload-Offset": "0"}, False)
    assert response.status < 300 or response.status == 403, (name, response)
    return response.status < 300


def by_kafka(row: Row, name: str, user: str) -> bool:
    assert row.kafka
    # In a cluster, the coordinators are spread during the case.
    error = settled(lambda: row.kafka(kafka_of[user], name.encode()))
    assert error == 0 or error in KAFKA_DENIALS, (name, error)
    return error == 0


def check_row(row: Row, prefix: str) -> list[str]:
    """Returns the names of the resources with a wrong result."""
    offers = {"mount": by_mount, "http": row.http and by_http, "kafka": row.kafka and by_kafka}
    cells = [(f"{prefix}{way}.{user}", by, user) for way, by in offers.items() for user in USERS]
    cells = [cell for cell in cells if cell[1]]
    for name, _, user in cells:
        make(row, name, user)
    put("cluster/acls", "".join(rules_of(row, prefix)))
    wrong = []
    for name, by, user in cells:
        is_expected = user == "allowed" or (user == "visitor" and row.is_open_to_visitors)
        seen = errors_lines(f" uid={USERS[user]} ")[-1:]
        # The line in `errors` is then at the transaction coordinator.
        is_forwarded = row.kind == "transactional-id" and by is by_kafka
        try:
            result: object = by(row, name, user)
        except (OSError, AssertionError) as e:
            result = e
        if result != is_expected:
            wrong.append(f"{name}: {result} {errors_lines()[-1:]}")
        elif user == "denied" and not (IS_CLUSTER and is_forwarded):
            line = errors_lines(f" uid={USERS[user]} ")[-1:]
            resource = "the cluster" if row.kind == "cluster" else f"{row.kind} {name}"
            if line == seen or not all(part in line[0] for part in ("user denied ", resource)):
                wrong.append(f"{name}: {line}")
    put("cluster/acls", "".join("remove " + rule for rule in rules_of(row, prefix)))
    return wrong


if os.geteuid():
    skip("needs root")
os.umask(0)
os.chmod(CASE_DIR, 0o755)
with Broker("--set", "mount.kernel.permissions=false"):
    set_logins("open")
    put("cluster/users", "".join(f"{u} uid={n} token={u:_<32}\n" for u, n in USERS.items()))
    os.mkdir(MNT + "/topics/open", 0o777)
    put("topics/open/0", "x\n")
    with Kafka("--users") as gateway, Web("--users") as http:
        kafka_of = {user: Connection(gateway.port, user, f"{user:_<32}") for user in USERS}
        web_of = {user: Client(http.port, f"{user:_<32}") for user in USERS}
        failures = []
        for number, each in enumerate(TABLE):
            failures += check_row(each, f"{each.kind}-{each.operation}{number}.")
        print(*failures, sep="\n")
        assert_eq([], failures)
