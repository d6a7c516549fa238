#!/usr/bin/env python3
# With allow.everyone.if.no.acl.found=false, the mode bits for others grant nothing on any
# interface, even for existing objects and open files. Owners, groups and rules keep working.
import os
from collections.abc import Callable

from clients import Kafka
from kafka_wire import Connection, batch, pack
from t import (CASE_DIR, MNT, TOPICFS, Broker, append, assert_eq, assert_errno, assert_errors_line,
               make_topic, read, run, skip, topic)
from three import Cluster, Mount
from web import Web, refused

STRICT = "allow.everyone.if.no.acl.found=false"
STRANGER, OWNER, MEMBER, GUEST, TEAM = 1001, 1002, 1003, 1004, 2000
TOPIC_DENIED = 29
DIRECTORIES = "topics/orders", "groups/g", "schemas/s", "transactions/x"


def as_user(uid: int, call: Callable, *args, groups: tuple[int, ...] = ()):
    """Makes one call as that user. Files that it opens stay usable."""
    os.setgroups(groups)
    os.setegid(uid)
    os.seteuid(uid)
    try:
        return call(*args)
    finally:
        os.seteuid(0)
        os.setegid(0)


def configure(*lines: str) -> None:
    with open("settings", "w", encoding="utf-8") as f:
        f.write("\n".join(lines))


def open_as(uid: int, path: str, flags: int = os.O_RDONLY) -> int:
    return as_user(uid, os.open, f"{MNT}/{path}", flags)


def check_reload(checks: str) -> None:
    reader, writer = (open_as(STRANGER, "topics/orders/0", how)
                      for how in (0, os.O_WRONLY | os.O_APPEND))
    owners = open_as(OWNER, "topics/orders/0")
    configure(checks, STRICT)
    run(TOPICFS, "reload", MNT)
    assert_errno("EACCES", os.read, reader, 100)
    assert_errno("EACCES", os.write, writer, b"late\n")
    assert_eq(b"secret\n", os.read(owners, 7))
    for fd in reader, writer, owners:
        os.close(fd)


def check_mount() -> None:
    for path in DIRECTORIES:
        assert_errno("EACCES", as_user, STRANGER, os.listdir, f"{MNT}/{path}")
        as_user(OWNER, os.listdir, f"{MNT}/{path}")
    assert_errno("EACCES", as_user, STRANGER, read, "orders/0")
    assert_errors_line("topic orders: no ACL allows it, and allow.everyone.if.no.acl.found")
    for uid in 0, OWNER, MEMBER, GUEST:
        assert as_user(uid, read, "orders/0").startswith(b"secret\n")
    # The rule permits only reading, although the mode is 777.
    assert_errno("EACCES", as_user, GUEST, append, "orders/0", b"x\n")
    for path in "../README", "../metrics", "../cluster/brokers":
        as_user(STRANGER, read, path)


def check_gateways() -> None:
    with Web("--tokens", "tokens", token=f"{STRANGER}-token") as web:
        refused(403, web.get("topics/orders/messages?partition=0&offset=0"))
        refused(403, web.post("topics/orders/messages", {"value": "x"}))
        refused(403, web.get("consumer-groups/g"))
        assert_eq([], web.get("consumer-groups").json["consumer_groups"])
        assert_eq(200, web.get("/config").status)
        member = web.another(f"{MEMBER}-token")
        assert_eq(201, member.post("topics/orders/messages", {"value": "x"}).status)
    with Kafka("--tokens", "tokens") as kafka:
        for uid, error in (STRANGER, TOPIC_DENIED), (MEMBER, 0):
            via = Connection(kafka.port, str(uid), f"{uid}-token")
            assert_eq(error, via.produce(b"orders", batch([b"x"])))
            assert_eq(not error, b"orders" in via.ask(3, 1, pack("i", -1)))


def check_restricted_mount() -> None:
    """The broker enforces its setting on a mount that lacks it."""
    run(TOPICFS, "cert", "certs", "1@127.0.0.1", cwd=CASE_DIR)
    run(TOPICFS, "cert", "--uids", str(STRANGER), "certs", "web@127.0.0.1", cwd=CASE_DIR)
    certs = "--certs", CASE_DIR + "/certs"
    with Cluster(*certs, "--set", STRICT, nodes=(1,), listed=(1,)) as cluster:
        for path in "topics/t", "schemas/s":
            os.mkdir(cluster[1].path(path))
            os.chmod(cluster[1].path(path), 0o777)
        cluster[1].append("topics/t/0", b"secret\n")
        with Mount("web", [cluster[1].port], *certs, "--name", "web") as web:
            assert_errno("EACCES", as_user, STRANGER, web.read, "topics/t/0")
            assert_errno("EACCES", as_user, STRANGER, web.append, "topics/t/0", b"x\n")
            assert_errno("EACCES", as_user, STRANGER, register, web.path("schemas/s/1"))


def register(path: str) -> None:
    with open(path, "w", encoding="utf-8") as f:
        f.write('"string"\n')


if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.writelines(f"{uid}-token {uid}:{uid}\n" for uid in (STRANGER, MEMBER))
os.umask(0)
for kernel in "false", "true":
    setting = "mount.kernel.permissions=" + kernel
    configure(setting)
    with Broker("--config", CASE_DIR + "/settings"):
        if kernel == "false":
            make_topic("orders")
            append("orders/0", b"secret\n")
            os.chown(topic("orders"), OWNER, TEAM)
            for each in DIRECTORIES[1:]:
                as_user(OWNER, os.mkdir, f"{MNT}/{each}")
            append("../cluster/users", b"member uid=%d groups=%d\n" % (MEMBER, TEAM))
        check_reload(setting)
        check_gateways()
        append("../cluster/acls", b"allow User:%d read topic orders\n" % GUEST)
        check_mount()
check_restricted_mount()
