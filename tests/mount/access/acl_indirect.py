#!/usr/bin/env python3
# flags: follower
# With the rules for two teams, one team cannot reach the other's data indirectly: through internal
# topics, dead letters, a topic's schema, offsets, or a transaction that is already open.
import os
from collections.abc import Callable

from clients import Kafka, short
from kafka_wire import Connection, array, error_at, pack
from t import (
    CASE_DIR,
    MNT,
    Broker,
    Child,
    assert_eq,
    assert_errno,
    errors_lines,
    read,
    skip,
    wait_until,
)
from web import Web

ANNA, BOB, AMY = 1001, 1002, 1003
TOPIC_AUTHORIZATION_FAILED = 29


def put(path: str, text: str) -> None:
    with open(f"{MNT}/{path}", "ab", buffering=0) as f:
        f.write(text.encode())


def mkdir(path: str, mode: int = 0o755) -> None:
    os.mkdir(f"{MNT}/{path}", mode)


def by(uid: int, call: Callable[..., object], *args: object) -> object:
    """Amy is in billing only through her process."""

    def act() -> object:
        os.setgroups([2000] if uid == AMY else [])
        os.setgid(uid)
        os.setuid(uid)
        return call(*args)

    return Child(act).result()


def check_internal_topics() -> None:
    put("cluster/acls", "allow User:bob all topic *\nallow User:bob all topic __*\n")
    wait_until(lambda: os.path.exists(MNT + "/topics/__topicfs_audit"))
    for name in ("__consumer_offsets", "__topicfs_audit"):
        assert_errno("EACCES", by, BOB, read, name + "/0")
    assert_errno("EACCES", by, BOB, put, "topics/__topicfs_audit/config", "retention.ms=1\n")
    put("cluster/acls", "allow User:bob read topic __topicfs_audit\n")
    assert by(BOB, read, "__topicfs_audit/0")
    put("cluster/acls", "remove allow User:bob all topic *\n")
    assert_errno("EINVAL", put, "cluster/acls", "deny User:bob write group g\n")


def check_choice_of_dlq() -> None:
    mkdir("groups/shipping.root")
    for name in ("billing.a", "billing.new", "elsewhere"):
        assert_errno("EACCES", by, BOB, put, "groups/shipping.root/config", f"dlq={name}\n")
    by(BOB, put, "groups/shipping.root/config", "dlq=shipping.new\n")


def check_copy_to_owner() -> None:
    by(BOB, mkdir, "groups/common", 0o777)
    by(BOB, put, "groups/common/config", "dlq=shipping.a\n")
    assert_errno("EACCES", by, ANNA, put, "groups/common/reject", "billing.a 0 0\n")
    assert_eq(b"", read("shipping.a/0"))


def check_team_owns_group() -> None:
    for uid in (AMY, ANNA):
        by(uid, mkdir, f"groups/billing.{uid}")
    put("cluster/users", "anna groups=\n")
    for uid in (AMY, ANNA):
        by(AMY, put, f"groups/billing.{uid}/reject", "billing.a 0 0\n")
        assert_eq(b"secret\n", read(f"billing.{uid}.dlq/0"))
    put("cluster/users", "anna groups=2000\n")


def check_schema(via: Connection) -> None:
    mkdir("schemas/billing.s")
    put("schemas/billing.s/1", '{"required":["secret"]}')
    setting = "schema=billing.s\n"
    assert_errno("EACCES", by, BOB, put, "topics/shipping.a/config", setting)
    assert_errno("EACCES", by, BOB, put, "cluster/control", "create shipping.b " + setting)
    change = array(short(b"schema") + b"\0" + short(b"billing.s"))
    response = via.ask(44, 0, array(b"\2" + short(b"shipping.a") + change) + b"\0")
    assert_eq(TOPIC_AUTHORIZATION_FAILED, error_at(response, 8))
    by(ANNA, put, "cluster/control", "create billing.b " + setting)


def add_offset(line: str) -> None:
    path = "transactions/shipping." + line.split()[0]
    mkdir(path)
    with open(f"{MNT}/{path}/control", "r+b", buffering=0) as control:
        control.write(b"begin\n")
        put(path + "/offsets/shipping.g", line)


def check_offsets(via: Connection) -> None:
    by(BOB, mkdir, "groups/shipping.g")
    for name, line in (("commit", "billing.a 0 1"), ("seek", "billing.a latest")):
        assert_errno("EACCES", by, BOB, put, "groups/shipping.g/" + name, line + "\n")
    by(BOB, put, "groups/shipping.g/config", "commit=manual\n")
    by(BOB, add_offset, "shipping.a 0 0\n")
    assert_errno("EACCES", by, BOB, add_offset, "billing.a 0 1\n")
    for name, error in ((b"billing.a", TOPIC_AUTHORIZATION_FAILED), (b"shipping.a", 0)):
        offset = array(short(name) + array(pack("iq", 0, 0) + short(b"")))
        body = short(b"shipping.g") + pack("ihq", -1, 0, -1) + offset
        assert_eq(error, error_at(via.ask(8, 2, body), -2))


def check_open_transaction() -> None:
    mkdir("transactions/billing.x")
    os.seteuid(ANNA)
    control = os.open(MNT + "/transactions/billing.x/control", os.O_RDWR)
    os.write(control, b"begin\n")
    put("transactions/billing.x/topics/billing.a/0", "revoked\n")
    os.seteuid(0)
    put("cluster/acls", "deny User:anna write transactional-id *\n")
    assert_errno("EACCES", os.write, control, b"commit\n")
    os.close(control)
    assert_eq(b"secret\n", read("billing.a/0"))


def check_listings(via: Connection, web: Web) -> None:
    before = errors_lines()
    for path in ("consumer-groups", "transactions", "topics?check_access=true", "/schemas"):
        assert_eq(200, web.get(path).status)
    assert_eq(before, errors_lines(), "a listing is not an attempt")
    listed = via.ask(3, 1, pack("i", -1))
    assert b"shipping.a" in listed
    assert not any(name in listed for name in (b"billing.a", b"__consumer_offsets"))


if os.geteuid():
    skip("needs root")
os.umask(0)
os.chmod(CASE_DIR, 0o755)
TOKEN = "b" * 16
with Broker("--set", "mount.kernel.permissions=false"):
    put("cluster/users", f"anna uid={ANNA} groups=2000\nbob uid={BOB} groups=2001 token={TOKEN}\n")
    for kind in ("topic", "group", "transactional-id", "subject"):
        for team, gid in (("billing", 2000), ("shipping", 2001)):
            on = f"{gid} all {kind} {team}.*\n"
            put("cluster/acls", f"allow Group:{on}deny NotGroup:{on}")
    put("cluster/acls", "deny User:* create cluster\n")
    by(ANNA, mkdir, "topics/billing.a")
    by(BOB, mkdir, "topics/shipping.a")
    put("topics/billing.a/0", "secret\n")
    with Kafka("--users") as kafka, Web("--users", token=TOKEN) as http:
        bob = Connection(kafka.port, "bob", TOKEN)
        check_choice_of_dlq()
        check_copy_to_owner()
        check_team_owns_group()
        check_schema(bob)
        check_offsets(bob)
        check_open_transaction()
        check_listings(bob, http)
        check_internal_topics()
