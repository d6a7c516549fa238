#!/usr/bin/env python3
# Every request of both gateways checks its caller's permissions. A second user sends each request
# type and each route against root's topic, groups, transaction and subject, and changes nothing.
# The case fails if a gateway has a request type or a route that the tables below do not list.
import os
import re
import struct
from typing import NamedTuple

from clients import Kafka, short
from kafka_wire import Connection, Transactional, array, batch, error_at, pack, produce_body, sized
from logins import set_logins
from t import (
    CASE_DIR,
    MNT,
    Broker,
    append,
    assert_eq,
    group,
    make_group,
    make_topic,
    put,
    read,
    skip,
    topic,
)
from trash import KEEPS
from web import Client, Web

TOPIC, GROUP, CLUSTER, TRANSACTION = 29, 30, 31, 53  # Kafka's authorization errors
T, G = short(b"t"), short(b"g")
ACL = b"\2" + T + b"\3" + short(b"User:someone") + short(b"*") + b"\3\3"
RULE = {
    "permission": "allow",
    "principal": "User:x",
    "operation": "read",
    "resource_type": "topic",
    "name": "x",
}
SCHEMA = {"schema": '"string"', "metadata": {"sensitive": ["a"]}}


class Request(NamedTuple):
    """A Kafka request. `needs` is r or w, and the error code is at `position` in the response."""

    key: int
    version: int
    needs: str
    error: int
    position: int
    body: bytes


# These reveal only what every user of the mount can read.
OPEN_KEYS = {
    10: "FindCoordinator",
    16: "ListGroups",
    17: "SaslHandshake",
    18: "ApiVersions",
    36: "SaslAuthenticate",
    46: "ListPartitionReassignments",
    55: "DescribeQuorum",
    60: "DescribeCluster",
    74: "ListConfigResources",
}
# These leave out what the user may not read. kafka_inspect.py sends them as a second user.
FILTERED_KEYS = {35: "DescribeLogDirs", 65: "DescribeTransactions", 66: "ListTransactions"}
# The requests of share groups, which kafka_share_users.py sends as a second user.
SHARE_KEYS = (76, 77, 78, 79, 90, 91, 92)


def subscriber_heartbeat(epoch: int) -> bytes:
    topics = b"\2\2t" if epoch == 0 else b"\0"
    return b"\0\2n\2m" + pack("i", epoch) + b"\0\0" + pack("i", 30000) + topics + b"\0\0\0"


def join_group(member: bytes) -> bytes:
    return (
        G
        + pack("i", 60000)
        + short(member)
        + short(b"consumer")
        + array(short(b"range") + sized(b""))
    )


def kafka_requests(p: Transactional, member: bytes) -> list[Request]:
    """Returns the requests, in an order in which the owner can also send them."""
    who = G + pack("i", 1) + short(member)
    first = array(T + array(pack("i", 0)))
    offsets = array(T + array(pack("iq", 0, 1) + short(b"")))
    growth = array(T + pack("ii", 2, -1)) + pack("i", 1000)
    return [
        Request(0, 3, "w", TOPIC, -22, produce_body(b"t", batch([b"x"]))),
        Request(
            0, 3, "w", TRANSACTION, -22, produce_body(b"open", batch([b"x"], p.id, 0, True), p.name)
        ),
        Request(
            1,
            4,
            "r",
            TOPIC,
            19,
            pack("iiiib", -1, 0, 1, 4096, 0) + array(T + array(pack("iqi", 0, 0, 4096))),
        ),
        Request(2, 1, "r", TOPIC, 15, pack("i", -1) + array(T + array(pack("iq", 0, -1)))),
        Request(3, 0, "r", TOPIC, 27, array(T)),
        Request(75, 0, "r", TOPIC, 6, b"\0\2\2t\0" + pack("ibb", 1, -1, 0)),
        Request(61, 0, "r", TOPIC, 13, b"\0\2\2t\2" + pack("ibb", 0, 0, 0)),
        Request(64, 0, "w", CLUSTER, 5, pack("bib", 0, 1, 0)),
        Request(23, 2, "r", TOPIC, 15, array(T + array(pack("iii", 0, -1, 0)))),
        Request(32, 1, "r", TOPIC, 8, array(b"\2" + T + pack("i", -1)) + b"\0"),
        Request(33, 0, "w", TOPIC, 8, array(b"\2" + T + array()) + b"\0"),
        Request(34, 1, "w", CLUSTER, -2, array(short(b"/") + array(T + array(pack("i", 0))))),
        Request(29, 1, "w", CLUSTER, 4, ACL),
        Request(30, 1, "w", CLUSTER, 8, array(ACL)),
        Request(31, 1, "w", CLUSTER, 8, array(ACL)),
        Request(43, 1, "w", CLUSTER, 4, pack("bii", 0, -1, 1000)),
        Request(45, 0, "w", CLUSTER, 5, pack("bibb", 0, 1000, 1, 0)),
        Request(48, 0, "w", CLUSTER, 4, array() + b"\0"),
        Request(49, 0, "w", CLUSTER, 8, array(array(short(b"user") + T) + array()) + b"\0"),
        Request(50, 0, "w", CLUSTER, 5, b"\0\0\0"),
        Request(51, 0, "w", CLUSTER, 8, b"\0\2\2u\1\0\1\0"),
        Request(57, 0, "w", CLUSTER, 5, pack("bibb", 0, 1000, 1, 0)),
        Request(8, 2, "w", GROUP, -2, who + pack("q", -1) + offsets),
        Request(9, 1, "r", GROUP, -2, G + first),
        Request(9, 2, "r", GROUP, -2, G + pack("i", -1)),
        Request(15, 0, "r", GROUP, 4, array(G)),
        Request(69, 0, "r", GROUP, 6, b"\0\2\2n\0\0"),
        Request(47, 0, "w", GROUP, 0, short(b"idle") + first),
        Request(12, 0, "w", GROUP, 0, who),
        Request(14, 0, "w", GROUP, 0, who + array()),
        Request(11, 0, "w", GROUP, 0, join_group(member)),
        Request(68, 0, "w", GROUP, 5, subscriber_heartbeat(-1)),
        Request(68, 0, "w", GROUP, 5, subscriber_heartbeat(0)),
        Request(24, 0, "w", TRANSACTION, -2, p.who() + first),
        Request(25, 0, "w", TRANSACTION, -2, p.who() + G),
        Request(
            28,
            0,
            "w",
            TRANSACTION,
            -2,
            short(p.name) + short(b"open") + pack("qh", p.id, 0) + offsets,
        ),
        Request(26, 0, "w", TRANSACTION, -2, p.who() + b"\1"),
        Request(26, 0, "w", TRANSACTION, -2, p.who() + b"\0"),
        Request(22, 0, "w", TRANSACTION, 4, short(p.name) + pack("i", 60000)),
        Request(13, 0, "w", GROUP, 0, G + short(member)),
        Request(42, 0, "w", GROUP, -2, array(short(b"idle"))),
        Request(
            44,
            0,
            "w",
            TOPIC,
            8,
            array(b"\2" + T + array(short(b"retention.ms") + b"\0" + short(b"99999999"))) + b"\0",
        ),
        Request(37, 0, "w", TOPIC, 11, growth + b"\1"),
        Request(37, 0, "w", TOPIC, 11, growth + b"\0"),
        Request(21, 0, "w", TOPIC, -2, array(T + array(pack("iq", 0, 1))) + pack("i", 1000)),
        Request(20, 1, "w", TOPIC, -2, array(T) + pack("i", 1000)),
        # Anyone may create a topic, but not one that exists.
        Request(
            19,
            2,
            "w",
            36,
            14,
            array(short(b"open") + pack("ihii", 1, 1, 0, 0)) + pack("ib", 1000, 0),
        ),
    ]


# By route: the permission that it needs (none: it is open to every user), its names and its body.
ROUTES: dict[str, tuple[str, str, object]] = {
    "POST topics/*/messages": ("w", "t", {"value": "x"}),
    "GET topics/*/messages": ("r", "t", None),
    "GET topics/*/keys/*/value": ("r", "t k", None),
    "PUT topics/*/keys/*/value": ("w", "t k", "x"),
    "DELETE topics/*/keys/*/value": ("w", "t k", None),
    "GET topics/*/keys": ("r", "t", None),
    "GET topics/*/values": ("r", "t", None),
    "GET topics/*/keys/*/messages": ("r", "t k", None),
    "POST topics/*/keys/*/messages": ("w", "t k", {"value": "x"}),
    "DELETE topics/*/keys/*/messages": ("w", "t k", None),
    "GET topics/*/producers/*": ("r", "t p", None),
    "PATCH topics/*/producers/*": ("w", "t p", "x\n"),
    "GET topics/*/redrive": ("r", "t", None),
    "POST topics/*/redrive": ("r", "t", {}),
    "DELETE topics/*/redrive": ("r", "t", None),
    "GET topics/*/consumers": ("r", "t", None),
    "POST topics/*/reassignments": ("w", "t", {"partition": 0, "replicas": [1]}),
    "GET files": ("WebSocket", "", None),
    "GET topic-settings": ("", "", None),
    "GET cluster/operations": ("", "", None),
    "GET cluster/backup": ("", "", None),
    "GET cluster/controller": ("", "", None),
    "GET cluster/stats": ("", "", None),
    "GET transactions": ("", "", None),
    "GET trash": ("", "", None),
    "DELETE trash": ("", "", None),
    "DELETE trash/*/*": ("w", "topics ENTRY", None),
    "POST trash/*/*/restore": ("w", "topics ENTRY", {}),
    "GET topics": ("", "", None),
    "POST topics": ("", "", {"name": "own"}),
    "GET topics/*": ("r", "t", None),
    "PATCH topics/*": ("w", "t", {"config": {"retention.ms": 1}}),
    "DELETE topics/*": ("w", "t", None),
    "GET consumer-groups": ("", "", None),
    "POST consumer-groups": ("", "", {"group_id": "own"}),
    "GET consumer-groups/*": ("r", "idle", None),
    "PATCH consumer-groups/*": ("w", "idle", {"config": {"session.timeout.ms": 5000}}),
    "DELETE consumer-groups/*": ("w", "idle", None),
    "POST consumer-groups/*/offsets": (
        "w",
        "idle",
        {"topic": "open", "partitions": [{"partition": 0, "offset": 0}]},
    ),
    "POST consumer-groups/*/seek": ("w", "idle", {"topic": "open", "position": "latest"}),
    "POST consumer-groups/*/receive": ("w", "jobs", {"topic": "open", "timeout": 0}),
    "POST consumer-groups/*/ack": (
        "w",
        "jobs",
        {"acks": [{"topic": "open", "partition": 0, "offset": 0, "lease": "1" * 16}]},
    ),
    "GET cluster": ("", "", None),
    "GET errors": ("", "", None),
    "GET health": ("", "", None),
    "GET me": ("", "", None),
    "GET sign-in": ("", "", None),
    "POST sign-in": ("none", "", {}),
    "GET link-settings": ("", "", None),
    "GET links": ("w", "", None),
    "POST links": ("w", "", {"name": "new"}),
    "GET links/*": ("w", "l", None),
    "PATCH links/*": ("w", "l", {"config": {"topics": "t"}}),
    "DELETE links/*": ("w", "l", None),
    "GET links/*/status": ("w", "l", None),
    "GET links/*/report": ("w", "l", None),
    "POST links/*/commands": ("w", "l", {"command": "failover", "topics": "all"}),
    "GET users": ("w", "", None),
    "POST users": ("w", "", {"name": "someone", "generate_token": ""}),
    "POST users/delete": ("w", "", {"name": "someone"}),
    "GET acls": ("w", "", None),
    "POST acls": ("w", "", {"acls": [RULE]}),
    "POST acls/delete": ("w", "", {"acls": [RULE]}),
    "GET quotas": ("w", "", None),
    "POST quotas": ("w", "", {"user": "someone", "limits": {"partitions": 1}}),
    "POST quotas/delete": ("w", "", {"user": "someone"}),
    "GET /subjects": ("", "", None),
    "POST /subjects/*": ("", "s", SCHEMA),
    "DELETE /subjects/*": ("w", "s", None),
    "GET /subjects/*/versions": ("", "s", None),
    "POST /subjects/*/versions": ("w", "s", {"schema": '["string","null"]'}),
    "GET /subjects/*/versions/*": ("", "s 1", None),
    "DELETE /subjects/*/versions/*": ("w", "s 1", None),
    "GET /subjects/*/versions/*/schema": ("", "s 1", None),
    "GET /schemas/types": ("", "", None),
    "GET /schemas/ids/*": ("", "1", None),
    "GET /schemas/ids/*/versions": ("", "1", None),
    "POST /compatibility/subjects/*/versions": ("w", "s", SCHEMA),
    "POST /compatibility/subjects/*/versions/*": ("w", "s 1", SCHEMA),
    "GET /config": ("", "", None),
    "GET /config/*": ("", "s", None),
    "PUT /config/*": ("w", "s", {"compatibility": "NONE"}),
    "DELETE /config/*": ("w", "s", None),
    "GET /subjects/*/versions/*/referencedby": ("", "s 1", None),
    "GET /subjects/*/metadata": ("", "s", None),
    "GET /schemas": ("", "", None),
    "GET /schemas/ids/*/schema": ("", "1", None),
    "GET /schemas/ids/*/subjects": ("", "1", None),
    "PUT /config": ("w", "", {"compatibility": "NONE"}),
    "DELETE /config": ("w", "", None),
    "GET /mode": ("", "", None),
    "PUT /mode": ("w", "", {"mode": "READONLY"}),
    "GET /mode/*": ("", "s", None),
    "PUT /mode/*": ("w", "s", {"mode": "READONLY"}),
    "DELETE /mode/*": ("w", "s", None),
    "GET /contexts": ("", "", None),
    "GET /metrics": ("", "", None),
    "GET /healthz": ("", "", None),
    "GET /livez": ("", "", None),
    "GET /readyz": ("", "", None),
}


def check_tables_are_complete(via: Connection, requests: list[Request]) -> None:
    offered = {key for key, _, _ in struct.iter_unpack(">hhh", via.ask(18, 0, b"")[6:])}
    listed = {*(r.key for r in requests), *OPEN_KEYS, *FILTERED_KEYS, *SHARE_KEYS}
    assert_eq(offered, listed, "Kafka request types")
    with open(os.environ["SOURCE"] + "/programs/http/route.c", encoding="utf-8") as source:
        routes = re.findall(r'\{ "([A-Z]+)",\s+(?:API )?"([^"]+)"', source.read())
    assert_eq({" ".join(route) for route in routes}, set(ROUTES), "HTTP routes")


def snapshot() -> list[object]:
    files = (
        "topics/t/0",
        "topics/t/config",
        "topics/open/0",
        "groups/g/state",
        "groups/g/lag",
        "groups/n/state",
        "groups/idle/config",
        "groups/idle/lag",
        "transactions/q/state",
        "schemas/s/config",
        "schemas/@config",
        "links/l/config",
        "links/l/report",
        "cluster/users",
        "cluster/acls",
        "cluster/quotas",
    )
    # A heartbeat's time is converted from another clock, so it varies by a millisecond.
    texts = {name: re.sub(rb'"last_heartbeat":\d+', b"", read("../" + name)) for name in files}
    # The last column of `lag` is an age.
    for name in ("groups/g/lag", "groups/idle/lag"):
        texts[name] = re.sub(rb"(?m) \S+$", b"", texts[name])
    return [texts, os.listdir(MNT + "/schemas/s")]


def set_modes(mode: int) -> None:
    for path in (topic("t"), group("g"), group("n"), group("idle"), group("jobs")):
        os.chmod(path, mode)


def check_denied(via: Connection, web: Client, requests: list[Request], lacks: str) -> None:
    before = snapshot()
    for r in requests:
        if r.needs in lacks:
            assert_eq(r.error, error_at(via.ask(r.key, r.version, r.body), r.position), str(r))
    for route, (needs, names, body) in ROUTES.items():
        method, path = route.replace("*", "{}").format(*names.split()).split()
        path = path.replace("ENTRY", *os.listdir(MNT + "/trash/topics"))
        status = web.ask(method, path, body, {"Upload-Offset": "0"}, check=False).status
        if needs and needs in lacks:
            assert_eq(403, status, route)
        elif needs == "WebSocket":  # thin_route.py checks the permissions on its channels.
            assert_eq(426, status, route)
        elif needs == "none":  # The gateway has no OIDC provider.
            assert_eq(404, status, route)
        else:
            assert status < 300 or names == "" and status == 409, (route, status)
    assert_eq(before, snapshot())


def check_revoked(via: Connection, web: Client) -> None:
    """Files that an earlier request left open do not outlast the permission."""

    def ask_all(offset: int) -> list[int]:
        fetch = pack("iiiib", -1, 0, 1, 4096, 0) + array(T + array(pack("iqi", 0, offset, 4096)))
        return [
            error_at(via.ask(1, 4, fetch), 19),
            via.produce(b"t", batch([b"x"])),
            web.post("topics/t/messages", {"value": "x"}).status,
            web.get("topics/t/messages?group_id=own&timeout=0").status,
        ]

    os.chmod(topic("t"), 0o777)
    end = read("t/0").count(b"\n")
    assert_eq([0, 0, 201, 200], ask_all(end))
    os.chmod(topic("t"), 0o700)
    assert_eq([TOPIC, TOPIC, 403, 403], ask_all(end))


if os.geteuid():
    skip("needs root")
os.umask(0o022)
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.write("first root\nsecond nobody\n")
with (
    Broker(*KEEPS),
    Kafka("--tokens", "tokens") as kafka,
    Web("--tokens", "tokens", token="first") as http,
):
    set_logins("open")
    make_topic("t", 1, "key.index=true")
    make_topic("open")
    make_topic("deleted")
    os.rmdir(topic("deleted"))
    os.mkdir(MNT + "/links/l")
    append("t/by-key/k", b"secret\n")
    make_group("open", "commit=manual")
    make_group("idle")
    make_group("jobs", "mode=queue")
    put("idle/commit", "t 0 1\n")
    os.chmod(topic("open"), 0o777)
    os.chmod(group("open"), 0o777)
    assert_eq(200, http.post("/subjects/s/versions", SCHEMA).status)
    assert_eq(200, http.ask("PUT", "/config/s", {"compatibility": "BACKWARD"}).status)
    assert_eq(200, http.ask("PUT", "/mode/s", {"mode": "READWRITE"}).status)
    owner, other = (
        Connection(kafka.port, "root", "first"),
        Connection(kafka.port, "nobody", "second"),
    )
    producer = Transactional(owner, b"q")
    assert_eq([0, 0], [producer.begin(), producer.produce(0, b"pending")])
    joined = owner.ask(11, 0, join_group(b""))
    member_id = re.findall(rb"c-[0-9a-f]{32}", joined)[0]
    assert_eq(0, error_at(owner.ask(14, 0, G + pack("i", 1) + short(member_id) + array()), 0))
    assert_eq(0, error_at(owner.ask(68, 0, subscriber_heartbeat(0)), 5))
    table = kafka_requests(producer, member_id)
    check_tables_are_complete(owner, table)

    for bits, missing in ((0o755, "w"), (0o700, "rw")):
        set_modes(bits)
        check_denied(other, http.another("second"), table, missing)
    # A user who may write to a group still cannot act through another user's member.
    os.chmod(group("n"), 0o777)
    assert_eq(GROUP, error_at(other.ask(68, 0, subscriber_heartbeat(-1)), 5))
    # A connection cannot pass its open files on to another user.
    assert_eq(58, Connection(kafka.port, "root", "first").log_in("nobody", "second"))
    check_revoked(other, http.another("second"))
    # The requests are well formed: the owner gets no authorization error.
    for request in table:
        told = error_at(owner.ask(request.key, request.version, request.body), request.position)
        assert told not in (TOPIC, GROUP, CLUSTER, TRANSACTION), request
