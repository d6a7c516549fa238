#!/usr/bin/env python3
# A client-only mount whose certificate lists uids works for these users and rejects all others. The
# broker enforces the list by itself: the second half runs with the mount's own check switched off.
import errno
import os
import shutil
from collections.abc import Callable

from clients import Kafka
from corrupt import flip
from health import await_problem, matching
from kafka_wire import (Connection, Transactional, batch, compact, error_at, pack, produce_body,
                        settled)
from t import CASE_DIR, TOPICFS, Child, allow_log, assert_eq, assert_errno, run, skip, wait_until
from three import Cluster, Mount
from web import Web

CERTS, FULL = CASE_DIR + "/certs", CASE_DIR + "/full"
ANNA, OTHER, TEAM = 2500, 3000, 77
TRANSACTIONAL_ID_DENIED = 53
LARGE = b"x" * 5000


def as_user(uid: int, call: Callable, *args, groups: tuple[int, ...] = ()):
    def switch():
        os.setgroups(groups)
        os.setresgid(uid, uid, uid)
        os.setresuid(uid, uid, uid)
        return call(*args)

    with Child(switch) as child:
        return child.result(30)


def assert_denied(uid: int, groups: tuple[int, ...], call: Callable, *args) -> None:
    def outcome() -> str:
        try:
            call(*args)
        except OSError as e:
            return errno.errorcode[e.errno]
        return "done"

    assert_eq("EACCES", as_user(uid, outcome, groups=groups), f"uid {uid}: {call.__name__}{args}")


def cert(*args: str, status: int = 0) -> None:
    run(TOPICFS, "cert", *args, status=status, cwd=CASE_DIR)


def make(path: str, uid: int, gid: int, mode: int) -> None:
    os.mkdir(broker.path(path))
    if path.startswith("topics/"):
        broker.append(path + "/0", b"record\n")
    os.chown(broker.path(path), uid, gid)
    os.chmod(broker.path(path), mode)


def read_one(path: str) -> bytes:
    with open(web.path(path), "rb", buffering=0) as f:
        return f.read(100)


def use_everything() -> None:
    for path in "topics/own", "groups/own", "schemas/own", "transactions/own":
        os.mkdir(web.path(path))
    os.chmod(web.path("topics/own"), 0o700)
    web.append("topics/own/config", b"retention.ms=99999999\n")
    web.append("topics/own/0", b"one\n")
    with open(web.path("topics/own/producers/p"), "ab", buffering=0) as producer:
        producer.write(b"two\n")
        os.fsync(producer.fileno())
    with open(web.path("transactions/own/control"), "r+b", buffering=0) as control:
        control.write(b"begin\n")
        web.append("transactions/own/topics/own/0", b"three\n")
        control.write(b"commit\n")
    assert_eq(b"one\ntwo\nthree\n", web.read("topics/own/0"))
    assert read_one("groups/own/topics/own@commit=next-read").startswith(b"one\n")
    assert_eq(["own"], os.listdir(web.path("transactions")))
    web.append("cluster/control", b"delete-records own 0 1\n")
    with open(web.path("schemas/own/1"), "w", encoding="utf-8") as f:
        f.write('"string"\n')


def has_mode(path: str, mode: int) -> bool:
    return os.path.exists(web.path(path)) and os.stat(web.path(path)).st_mode & 0o777 == mode


def errors() -> str:
    return web.read("errors").decode()


if os.geteuid():
    skip("acting as other users requires root")
os.chmod(CASE_DIR, 0o755)
cert("--uids", "1-", CERTS, "web@127.0.0.1", status=2)
cert("--gids", "1", CERTS, "web@127.0.0.1", status=2)
cert(CERTS, "web@127.0.0.1", "--uids", "1", status=2)
cert("--uids", "1", CERTS, "web@127.0.0.1", "1@127.0.0.1", status=1)
assert not os.path.exists(CERTS)
cert("--uids", "all", CERTS, "1@127.0.0.1", "web@127.0.0.1")
shutil.copytree(CERTS, FULL)
cert("--uids", "1000,2000-2999", "--gids", f"{TEAM},2000-2999", CERTS, "web@127.0.0.1")
# Software that does not know the extension, such as an older broker, rejects the certificate.
verify = "openssl verify -CAfile certs/ca.pem certs/web.pem 2>&1"
assert b"unhandled critical extension" in run(verify, status=2, cwd=CASE_DIR)

with Cluster("--certs", CERTS, nodes=(1,), listed=(1,)) as cluster:
    broker = cluster[1]
    make("topics/secret", OTHER, OTHER, 0o770)
    make("topics/t", ANNA, ANNA, 0o700)
    make("topics/team", 0, TEAM, 0o750)
    make("topics/public", OTHER, OTHER, 0o755)
    make("topics/keyed", OTHER, OTHER, 0o771)
    for name in "keyed", "team":
        broker.append(f"topics/{name}/config", b"key.index=true\n")
    broker.append("topics/keyed/keys/k/all", b"secret\n")
    with Mount("web", [broker.port], "--certs", CERTS, "--name", "web") as web:
        as_user(ANNA, use_everything)
        assert_eq(b"record\n", as_user(ANNA, web.read, "topics/team/0", groups=(TEAM,)))
        assert_eq(b"", as_user(ANNA, web.read, "topics/team/keys/k/all", groups=(TEAM,)))
        for uid in 0, OTHER:
            assert_errno("EACCES", as_user, uid, web.read, "topics/public/0")
            assert_errno("EACCES", as_user, uid, os.mkdir, web.path("topics/new"))
            assert f"uid {uid} has no" in errors()
        assert "certificate does not list the uid" in errors()

        # The gateway runs as root, which the certificate does not list.
        with open(CASE_DIR + "/tokens", "w", encoding="utf-8") as tokens:
            tokens.write(f"anna-token {ANNA}:{ANNA}\nother-token {OTHER}:{OTHER}\n")
        with Web("--tokens", CASE_DIR + "/tokens", token="anna-token", mount=web.mnt) as http:
            published = http.post("topics/own/messages", {"value": "four"})
            assert_eq(201, published.status, repr(published))

        with Kafka("--tokens", CASE_DIR + "/tokens", mount=web.mnt, direct=False) as gateway:
            annas = Transactional(Connection(gateway.port, str(ANNA), "anna-token"), b"annas")
            assert_eq([0, 0, 0], [settled(annas.begin), annas.produce(0, LARGE, codec=1),
                                  settled(annas.commit)])
            assert_eq(b"record\n" + LARGE + b"\n", broker.read("topics/t/0"))

        # A listed group counts, also for the requests that the coordinator serves.
        make("groups/team", OTHER, TEAM, 0o770)
        wait_until(lambda: has_mode("groups/team", 0o770))
        assert_eq([], as_user(ANNA, os.listdir, web.path("groups/team/offsets"), groups=(TEAM,)))
        stream = "groups/team/topics/team@commit=next-read"
        assert_eq(b"record\n", as_user(ANNA, read_one, stream, groups=(TEAM,)))

        # An erasure appends a tombstone, so the brokers also require the permission to write.
        make("topics/people", OTHER, OTHER, 0o771)
        broker.append("topics/people/config", b"key.index=true\n")
        broker.append("cluster/acls", b"allow User:2998 delete topic people\n")
        wait_until(lambda: b"people" in web.read("cluster/acls"))
        assert_denied(2998, (), web.append, "cluster/control", b"erase people j\n")
        broker.append("cluster/acls", b"allow User:2997 write topic people\n"
                                      b"allow User:2998 write topic people\n")
        wait_until(lambda: web.read("cluster/acls").count(b"people") == 3)
        assert_denied(2997, (), web.append, "cluster/control", b"erase people j\n")
        as_user(2998, web.append, "cluster/control", b"erase people j\n")

        # The open connection keeps the restricted certificate, and the mount believes the new one.
        for name in "web.key", "web.pem":
            shutil.copy(f"{FULL}/{name}", f"{CERTS}/{name}")
        wait_until(lambda: os.access(web.path("topics/public/0"), os.R_OK), 10, "the reload")
        make("groups/theirs", OTHER, OTHER, 0o770)
        make("schemas/theirs", OTHER, OTHER, 0o770)
        wait_until(lambda: has_mode("schemas/theirs", 0o770))
        for audits in False, True:
            for uid, groups in (0, ()), (OTHER, ()), (ANNA, (OTHER,)):
                attempts = [
                    (web.read, "topics/secret/0"),
                    (web.read, "topics/secret/0.json"),
                    (web.read, "topics/keyed/keys/k/all"),
                    (web.read, "topics/keyed/keys/k/value"),
                    (web.append, "topics/keyed/keys/k/all@0", b"x\n"),
                    (web.append, "topics/secret/0", b"x\n"),
                    (web.append, "topics/secret/producers/p", b"x\n"),
                    (read_one, "groups/theirs/topics/public"),
                    (web.append, "groups/theirs/commit", b"public 0 1\n"),
                ]
                if uid != ANNA:
                    attempts += [
                        (web.append, "topics/secret/config", b"retention.ms=1\n"),
                        (os.chmod, web.path("topics/secret"), 0o777),
                        (os.rmdir, web.path("topics/secret")),
                        (os.rmdir, web.path("groups/theirs")),
                        (os.rmdir, web.path("schemas/theirs")),
                        (os.mkdir, web.path("topics/new")),
                        (os.mkdir, web.path("transactions/new")),
                    ]
                for attempt in attempts:
                    assert_denied(uid, groups, *attempt)
            assert_errno("EACCES", web.append, "cluster/acls", b"allow User:* all topic *\n")
            assert_errno("EACCES", web.read, "topics/__consumer_offsets/all.json")
            if not audits:
                broker.append("cluster/control", b"audit start\n")
                wait_until(lambda: os.path.exists(web.path("topics/__topicfs_audit")))
        assert_errno("EACCES", web.append, "cluster/control", b"delete-records secret 0 1\n")
        assert_errno("EACCES", web.read, "topics/__topicfs_audit/0")
        assert_eq(b"record\n", broker.read("topics/secret/0"))

        # The broker does not send the problems of a topic that no listed user may describe.
        allow_log("hidden-0|unfit to lead")
        make("topics/hidden", OTHER, OTHER, 0o700)
        assert_eq(1, flip(broker.data + "/hidden-0", b"record"))
        assert_errno("EIO", broker.read, "topics/hidden/0.json")
        await_problem("records-corrupt", mount=broker.mnt)
        await_problem("io-errors", "brokers/1", mount=web.mnt)
        assert_eq([], matching("records-corrupt", mount=web.mnt))
        os.rmdir(broker.path("topics/hidden"))

        # A rule takes effect although the broker has cached the denial.
        broker.append("cluster/acls", b"allow User:2999 read topic secret\n")
        wait_until(lambda: b"secret" in web.read("cluster/acls"))
        assert_eq(b"record\n", as_user(2999, web.read, "topics/secret/0.lines"))

        with Kafka("--tokens", CASE_DIR + "/tokens", mount=web.mnt, direct=False) as gateway:
            annas = Transactional(Connection(gateway.port, str(ANNA), "anna-token"), b"annas")
            # The mount now claims to have validated a compressed batch, and the broker rejects it.
            assert_eq(0, settled(annas.begin))
            records = batch([LARGE], annas.id, 0, True, annas.epoch, codec=1)
            annas.via.send(0, 3, produce_body(b"t", records, annas.name))
            assert_eq(b"", annas.via.responses.read(1))
            other = Connection(gateway.port, str(OTHER), "other-token")
            init = b"\0" + compact(b"others") + pack("iqhb", 60000, -1, -1, 0)
            assert_eq(TRANSACTIONAL_ID_DENIED, settled(lambda: error_at(other.ask(22, 3, init), 5)))
