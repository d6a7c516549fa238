#!/usr/bin/env python3
# flags: slow timeout=300
# Brokers of release 0.5.0 and of this version repair each other's corrupt segments, move
# partitions to each other, delete the files of deleted topics, and serve each other's gateways and
# commands. All of that is checked under an old and under a new controller.
import contextlib
import errno
import json
import os
import re

from clients import Kafka
from corrupt import flip, unflip
from kafka_administration import APPEND, BROKER, SET, Administrator
from kafka_wire import Connection
from share_client import ACCEPT, Session, ShareClient
from t import CASE_DIR, TOPICFS, allow_log, assert_eq, run, wait_until
from three import Cluster, Node, release
from web import Web

OLD = release("4d202322")
SCHEMA = {"schema": json.dumps({"type": "string"}), "schemaType": "JSON"}
TOKENS, TOKEN = CASE_DIR + "/tokens", "admins-0123456789"
# A segment is larger than one response to a repair request.
LINES = [b"record %04d %s\n" % (n, b"." * 1000) for n in range(2500)]
TEXT = b"".join(LINES)


def control(text: str) -> None:
    steady.append("cluster/control", text.encode() + b"\n")


def place(name: str, *nodes: Node) -> None:
    """Waits until exactly these brokers host the topic."""
    wanted = ",".join(str(node.number) for node in nodes)
    control(f"reassign {name} 0 {wanted}")
    wait_until(lambda: all(steady.status(name)[0][k] == wanted for k in ("replicas", "isr")), 60,
               f"{name} is on {wanted}")


def fill(name: str, *nodes: Node) -> None:
    control(f"create {name} segment.bytes=1048576 min.insync.replicas=1 "
            f"replication.factor={len(nodes)}")
    place(name, *nodes)
    control(f"elect {name}")
    for first in range(0, len(LINES), 100):
        steady.append(f"topics/{name}/0", b"".join(LINES[first:first + 100]))
    cluster.converge(name)


def has_text(node: Node, name: str) -> bool:
    try:
        assert node.read(f"topics/{name}/0") == TEXT, f"{name} on broker {node.number}"
    except OSError as e:
        assert_eq("EIO", errno.errorcode[e.errno])
        return False
    return True


def wait_for_repair(node: Node, name: str) -> None:
    wait_until(lambda: re.search(rf"{name}-0: repaired", node.said()) and has_text(node, name), 60,
               f"broker {node.number} has repaired {name}")


def corrupt_value(node: Node, name: str) -> None:
    assert_eq(1, flip(f"{node.data}/{name}-0", b"record 0500"))


def corrupt_header(node: Node, name: str) -> None:
    with open(f"{node.data}/{name}-0/{0:020}.meta", "r+b") as f:
        f.write(b"?")


def check_repairs(prefix: str) -> None:
    """The only intact replica is on a broker of the other version."""
    cases = [(f"{prefix}-{victim.number}-{leader.number}-{corrupt.__name__}", victim, corrupt,
              (leader, new if leader is old else old))
             for victim in (old, new) for leader in (old, new)
             for corrupt in (corrupt_value, corrupt_header)]
    for name, victim, corrupt, nodes in cases:
        fill(name, *nodes)
        corrupt(victim, name)
    for name, victim, _, _ in cases:
        wait_for_repair(victim, name)


def check_refusal(name: str) -> None:
    """Both replicas are corrupt. The repair follows when one of them is intact again."""
    fill(name, new, old)
    for node in (old, new):
        corrupt_value(node, name)
    for node in (old, new):
        wait_until(lambda node=node: "damaged" in node.status(name)[0], 60, "damage is found")
    assert_eq(1, unflip(f"{old.data}/{name}-0", b"record 0500"))
    wait_for_repair(new, name)


def wait_for_removal(node: Node, name: str) -> None:
    wait_until(lambda: not [d for d in os.listdir(node.data) if d.startswith(name + "-0")], 60,
               f"broker {node.number} has removed {name}")


def check_moves(name: str) -> None:
    fill(name, old)
    for source, target in ((old, new), (new, old)):
        place(name, target)
        wait_for_removal(source, name)
        assert all(has_text(node, name) for node in cluster)
    os.rmdir(new.path("topics/" + name))
    wait_for_removal(old, name)


@contextlib.contextmanager
def changed_while_down(node: Node, prefix: str):
    """While the broker is down, a topic is deleted, one is created again, and one moves away."""
    deleted, again, moved = (f"{prefix}-{node.number}-{n}" for n in ("deleted", "again", "moved"))
    for name in (deleted, again, moved):
        fill(name, node, steady)
    node.stop()
    os.rmdir(steady.path("topics/" + deleted))
    os.rmdir(steady.path("topics/" + again))
    control("create " + again)
    steady.append(f"topics/{again}/0", b"again\n")
    place(moved, steady, new if node is old else old)
    yield
    node.start()
    node.wait_ready()
    cluster.wait_in_sync(again)
    for name in (deleted, moved):
        wait_for_removal(node, name)
    assert_eq(b"again\n", node.read(f"topics/{again}/0"))
    assert has_text(node, moved)
    assert_eq([], [name for name in os.listdir(node.data) if name.endswith(".stray")])
    assert b"belongs to no partition" not in node.read("errors")


def make_queue(node: Node, name: str) -> None:
    os.mkdir(node.path("groups/" + name))
    node.append(f"groups/{name}/config", b"mode=queue\n")


def use_http(web: Web, name: str) -> None:
    for each in name, name + "-out":
        assert_eq(201, web.post("topics", {"name": each}).status)
    assert_eq(201, web.post(f"topics/{name}/messages", {"value": "one"}).status)
    polled = web.poll(f"topics/{name}/messages?group_id={name}-http&timeout=10000")
    assert_eq(["one"], [message["value"] for message in polled.json["messages"]])
    for path in "health", "cluster/stats", "consumer-groups", "/config", "/subjects?deleted=true":
        assert_eq(200, web.get(path).status, path)
    registered = web.post(f"/subjects/{name}/versions", SCHEMA).json
    assert_eq(registered["id"], web.post(f"/subjects/{name}", SCHEMA).json["id"])
    assert_eq(204, web.post("users", {"name": name}).status)
    answer = web.post("topics/missing/reassignments", {"partition": 0, "replicas": [1]})
    assert answer.status == 404 and "missing" in answer.json["detail"], answer


def use_kafka(node: Node, kafka: Kafka, name: str) -> None:
    wait_until(lambda: f" kafka={kafka.address} ".encode() in steady.read("cluster/brokers"), 30,
               "the gateway is advertised")
    # This version of ApiVersions omits a feature whose level is 0.
    with contextlib.closing(Connection(kafka.port)) as via:
        assert b"transaction.version\0\2\0\2" in via.ask(18, 3, b"\0\2c\2v\0")
    make_queue(node, name + "-share")
    session = Session(ShareClient(kafka.port), name + "-share", "m", name)
    job, = wait_until(lambda: session.fetch(1, MaxWaitMs=1000))
    assert_eq({0: 0}, session.ack((0, job.offset, job.offset, ACCEPT)))
    # The command for APPEND has a hash of the dynamic settings, which all brokers must agree on.
    admin = Administrator(kafka.port)
    for change in ("log.roll.ms", SET, "999999"), ("log.cleanup.policy", APPEND, "delete"):
        assert_eq(0, admin.alter("", change, kind=BROKER))
    cluster.converge()
    assert all(b"log.cleanup.policy=delete" in each.read("cluster/overrides") for each in cluster)
    control("set log.cleanup.policy=\nset log.roll.ms=")
    cluster.converge()


def use_commands(node: Node, binary: str, web: Web, name: str) -> None:
    local, thin = ("--mount", node.mnt), ("--url", f"http://127.0.0.1:{web.port}")
    workers = [(binary, local)]
    # A gateway serves thin clients only through the broker's socket.
    if os.path.exists(node.data + "/socket"):
        workers += (OLD, thin), (TOPICFS, thin)
    for i, (program, where) in enumerate(workers):
        make_queue(node, f"{name}-work{i}")
        assert_eq(b"one", run(program, "work", *where, "--once", f"{name}-work{i}", name, "--",
                              "cat", cwd="/", env={"TOPICFS_TOKEN": TOKEN}))
    run(binary, "pipe", *local, "--once", name + "-pipe", name, name + "-out", "--", "cat", cwd="/")
    run(binary, "file", node.mnt, "write", f"topics/{name}-out/0", stdin=b"two\n", cwd="/")
    assert_eq(b"one\ntwo\n", run(binary, "file", node.mnt, "cat", f"topics/{name}-out/0", cwd="/"))


def check_programs(prefix: str) -> None:
    """Each broker serves the programs of the other release."""
    for node, binary in (old, TOPICFS), (new, OLD):
        name = f"{prefix}-programs-{node.number}"
        with (Web("--tokens", TOKENS, token=TOKEN, mount=node.mnt, binary=binary) as web,
              Kafka(mount=node.mnt, binary=binary) as kafka):
            use_http(web, name)
            use_kafka(node, kafka, name)
            use_commands(node, binary, web, name)


@contextlib.contextmanager
def without_sockets():
    """Programs then reach the broker through its mount."""
    for node in old, new:
        os.rename(node.data + "/socket", node.data + "/moved")
    yield
    for node in old, new:
        os.rename(node.data + "/moved", node.data + "/socket")


def controller() -> Node:
    return cluster[int(re.match(rb"id=(\d+)", steady.read("cluster/controller"))[1])]


def check_mixed(prefix: str) -> None:
    cluster.converge()
    assert "cannot decode" not in old.said()
    check_repairs(prefix)
    check_refusal(prefix + "-both")
    check_moves(prefix + "-moves")


with open(TOKENS, "w", encoding="utf-8") as tokens:
    print(TOKEN, f"{os.getuid()}:{os.getgid()}", file=tokens)
allow_log(r"ERROR \S+-(both|corrupt_\w+)(-0|/0)?: ")
allow_log(r"unfit to lead until")
cluster = Cluster("--set", "log.scrub.interval.ms=1000", "--set", "log.cleaner.backoff.ms=50",
                  "--set", "trash.retention.ms=0")
old, steady, new = cluster
for each in cluster:
    each.install(OLD)
with cluster:
    # One of the two old brokers is the controller after this.
    with changed_while_down(new, "upgrade"):
        new.install(TOPICFS)
    assert controller() is not new
    check_mixed("old")
    check_programs("old")
    with changed_while_down(new, "old"):
        pass
    steady.install(TOPICFS)
    steady.reload()
    # One of the two new brokers is the controller after this.
    with changed_while_down(old, "new"):
        pass
    assert controller() is not old
    check_mixed("new")
    with without_sockets():
        check_programs("new")
for each in cluster:
    run(TOPICFS, "verify", each.data, cwd=CASE_DIR, limit_s=60)
