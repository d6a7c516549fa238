#!/usr/bin/env python3
# flags: follower
# A login gets only what it owns or what its group or a rule grants, and sees the names and
# statistics of nothing else. Local accounts keep the Unix rules.
import os

from clients import Kafka, short
from kafka_wire import Connection, array, batch, error_at, pack, settled
from logins import set_logins, write_users
from quotas import as_user, prepare_users
from t import (CASE_DIR, MNT, TOPICFS, Broker, append, assert_eq, assert_errno, assert_errors_line,
               make_topic, read, run, topic, wait_until)
from web import Client, Web, refused

LOCAL, TEAM, TOPIC_DENIED = 1001, 2000, 29
TOKEN = "-0123456789abcdef"  # follows the name of each user
LISTS = ("topics", "consumer-groups", "/subjects", "/metrics", "cluster/stats", "trash")
NAMED = b"secret"  # is part of the name of every object that bob must not see


def mode_of(path: str) -> int:
    return os.stat(f"{MNT}/{path}").st_mode & 0o777


def lists_with_secrets(client: Client) -> list[str]:
    answers = {path: client.get(path) for path in LISTS}
    assert all(answer.status == 200 for answer in answers.values()), answers
    return [path for path, answer in answers.items() if NAMED in answer.body]


def fill() -> None:
    for name in "secret", "secret-old", "team", "granted":
        make_topic(name)
        append(name + "/0", b"record\n")
        os.chmod(topic(name), 0o777)
    os.rmdir(topic("secret-old"))
    os.chown(topic("team"), 0, TEAM)
    for path in 'groups/a "secret",topic="team', "schemas/secret":
        os.mkdir(f"{MNT}/{path}")
    with open(MNT + "/schemas/secret/1", "w", encoding="utf-8") as f:
        f.write('"string"\n')
    write_users(f"anna uid=3001 token=anna{TOKEN}\nbob uid=3002 groups={TEAM} token=bob{TOKEN}\n"
                f"monitor uid=3003 token=monitor{TOKEN}")
    append("../cluster/acls", b"allow User:bob read topic granted\n"
                              b"allow User:monitor describe cluster\n")


def check_http(web: Web) -> None:
    anna, bob, monitor = (web.another(name + TOKEN) for name in ("anna", "bob", "monitor"))
    wait_until(lambda: monitor.get("me").status == 200)
    append("secret/0", b"traffic for cluster/stats\n")
    for user in bob, monitor:
        refused(403, user.get("topics/secret/messages"))
        refused(403, user.post("topics/secret/messages", {"value": "x"}))
        assert user.get("/subjects/secret/versions/1").status in (403, 404)
    assert_errors_line("user bob .* topic secret: a login needs an ACL")
    for name in "team", "granted":
        assert b"record" in bob.get(f"topics/{name}/messages").body
        assert f'topic="{name}"'.encode() in bob.get("/metrics").body
    refused(403, bob.post("topics", {"name": "probe", "config": {"schema": "secret"}}))
    assert_eq([], lists_with_secrets(bob))
    assert_eq(list(LISTS), lists_with_secrets(monitor))

    assert_eq(201, anna.post("topics", {"name": "secret-annas"}).status)
    assert_eq(200, anna.post("/subjects/secret-annas/versions", {"schema": '"int"'}).status)
    assert_eq([0o750] * 2, [mode_of(kind + "/secret-annas") for kind in ("topics", "schemas")])
    assert b"secret-annas" in anna.get("topics").body
    assert_eq(200, anna.ask("DELETE", "/subjects/secret-annas").status)
    assert b"secret-annas" in anna.get("/subjects?deleted=true").body
    assert NAMED not in bob.get("/subjects?deleted=true").body
    assert_eq([], lists_with_secrets(bob))
    assert_eq(200, anna.ask("DELETE", "/subjects/secret-annas?permanent=true").status)
    os.rmdir(topic("secret-annas"))

    set_logins("open")
    assert b"record" in bob.get("topics/secret/messages").body
    assert b'"secret"' in bob.get("topics").body
    set_logins("private")
    refused(403, bob.get("topics/secret/messages"))


def commit(via: Connection, name: bytes) -> int:
    offsets = array(short(name) + array(pack("iq", 0, 0) + short(b"")))
    return error_at(via.ask(8, 5, short(b"bobs") + pack("i", -1) + short(b"") + offsets), -2)


def check_kafka(port: int) -> None:
    bob, monitor = (Connection(port, name, name + TOKEN) for name in ("bob", "monitor"))
    assert_eq(TOPIC_DENIED, bob.produce(b"secret", batch([b"x"])))
    assert_eq(0, bob.produce(b"team", batch([b"x"])))
    metadata, groups, log_dirs = (3, 1, pack("i", -1)), (16, 0, b""), (35, 1, pack("i", -1))
    config_resources = 74, 1, b"\0\2\2\0"
    for request in metadata, groups, log_dirs, config_resources:
        assert NAMED not in bob.ask(*request), request
        assert NAMED in monitor.ask(*request), request
    bob.ask(19, 2, array(short(b"created") + pack("ihii", 1, -1, 0, 0)) + pack("ib", 9000, 0))
    append("../cluster/acls", b"allow User:bob create topic automatic\n")
    bob.ask(3, 1, array(short(b"automatic")))
    bob.new_producer_id(b"id")
    for name, error in (b"secret", TOPIC_DENIED), (b"team", 0):
        assert_eq(error, settled(lambda name=name: commit(bob, name)))
    for path in "topics/created", "topics/automatic", "transactions/id", "groups/bobs":
        assert_eq(0, mode_of(path) & 0o007, path)


def check_revoked(web: Web, port: int) -> None:
    """A group shows its owner nothing of a topic that the owner may no longer describe."""
    bob, kafka = web.another("bob" + TOKEN), Connection(port, "bob", "bob" + TOKEN)
    rule = b"allow User:bob read topic secret\n"
    append("../cluster/acls", rule)
    os.mkdir(MNT + "/groups/bq", 0o700)
    os.chown(MNT + "/groups/bq", 3002, 3002)
    append("../groups/bq/config", b"mode=queue\nhealth.idle.ms=1\n")
    append("../groups/bq/seek", b"secret 0 0\n")
    assert read("../groups/bq/topics/secret@take=1")
    assert_eq(0, settled(lambda: commit(kafka, b"secret")))

    def texts() -> list[bytes]:
        return [bob.get("consumer-groups/bq").body, bob.get("consumer-groups/bobs").body,
                kafka.ask(9, 2, short(b"bobs") + pack("i", -1))]

    def file(action: str, path: str, status: int = 0) -> bytes:
        return run(TOPICFS, "file", "--url", f"http://127.0.0.1:{web.port}", "--token-file",
                   "bob.token", action, "groups/bq/" + path, status=status, cwd=CASE_DIR)

    with open(os.open(CASE_DIR + "/bob.token", os.O_WRONLY | os.O_CREAT, 0o600), "wb") as f:
        f.write(b"bob" + TOKEN.encode())
    assert all(NAMED in text for text in texts()), texts()
    assert_eq(b"0\n", file("cat", "offsets/secret/0"))
    append("../cluster/acls", b"remove " + rule)
    assert not any(NAMED in text for text in texts()), texts()
    assert b'"available":0,"leased":0' in texts()[0], texts()
    for name in "lag", "state":
        assert NAMED not in file("cat", name), name
    assert_eq(b"", file("ls", "offsets") + file("ls", "offsets/secret"))
    file("cat", "offsets/secret/0", 1)
    fetch = short(b"bobs") + array(short(b"secret") + array(pack("i", 0)))
    assert_eq(TOPIC_DENIED, error_at(kafka.ask(9, 1, fetch), -2))

    append("../groups/bq/seek", b"secret 0 0\n")
    wait_until(lambda: b"queue-no-workers" in read("../health"))
    assert b"queue-no-workers" in bob.get("health").body
    assert b"jobs wait" not in bob.get("health").body + texts()[0]
    for name in "bq", "bobs":
        os.rmdir(f"{MNT}/groups/{name}")


def check_remedies(web: Web) -> None:
    bob = web.another("bob" + TOKEN)
    os.mkdir(topic("closed"), 0o750)
    refused(403, bob.get("topics/closed"), "an ACL in cluster/acls, or the group 0 with x")
    refused(403, bob.get("acls"), "allow User:bob describe cluster")


def create_locally(name: str, umask: int) -> None:
    os.umask(umask)
    append("../cluster/control", f"create {name}\n".encode())


def check_local_account() -> None:
    assert_eq(b"record\n", as_user(LOCAL, read, "secret/0"))
    assert "secret" in as_user(LOCAL, os.listdir, MNT + "/topics")
    assert NAMED in as_user(LOCAL, read, "../metrics")
    assert_errno("EACCES", set_logins_as_stranger)
    for umask in 0o022, 0o077:
        as_user(LOCAL, create_locally, f"local{umask}", umask)
        assert_eq(0o777 & ~umask, mode_of(f"topics/local{umask}"))


def set_logins_as_stranger() -> None:
    os.seteuid(LOCAL)
    try:
        set_logins("open")
    finally:
        os.seteuid(0)


prepare_users()
os.umask(0o022)
with Broker():
    fill()
    check_local_account()
    with Web("--users") as gateway, Kafka("--users") as kafka:
        check_http(gateway)
        check_kafka(kafka.port)
        check_revoked(gateway, kafka.port)
        check_remedies(gateway)
with Broker("--set", "mount.kernel.permissions=true"), Web("--users") as gateway:
    check_http(gateway)
