#!/usr/bin/env python3
# flags: slow alone timeout=900
# A cluster of release 0.5.0 is upgraded under load, one process at a time: one broker by a clean
# stop, one by a reload, one after kill -9, then the Kafka gateways, and last a client-only mount.
# With upgrade.finalize=manual, it is then downgraded in the same way, and upgraded again without
# that setting. It has tiered topics, a queue, users, ACLs and spread coordinators. One Kafka
# transaction stays open throughout, and the HTTP gateways and commands of both releases are used
# after every step. Nothing is lost, duplicated or reordered.
import contextlib
import os
import re

from clients import Kafka
from kafka_wire import Connection, Transactional, settled
from load import Load
from openmetrics import read_metrics
from t import (CASE_DIR, TOPICFS, Child, assert_eq, assert_errno, opened, pause, run, skip,
               wait_until)
from three import Cluster, Mount, Node, free_ports, release
from web import Web

OLD, WIRE_VERSION = release("4d202322"), 12
STORE = CASE_DIR + "/store"
OPTIONS = ("--set", f"remote.storage.url=file://{STORE}",
           "--set", "log.retention.check.interval.ms=500",
           "--set", "remote.snapshot.interval.ms=1000")
TIERED = "segment.bytes=65536\nlocal.retention.bytes=0\nremote.storage.enable=true\n"
DATA_TOPIC = "__topicfs_transaction_data"
PASSWORD = "correct-horse"
ANNA, BOB = 1001, 1002
# The modes give anna's login no access to a topic, and let bob's account read all of them.
ACLS = b"allow User:anna read topic *\nallow User:anna write topic *\ndeny User:bob read topic t\n"


def start_gateway(node: Node, binary: str) -> None:
    gateways[node] = Kafka("--users", mount=node.mnt, listen=addresses[node], binary=binary,
                           direct=node.number == 2)


def connect(node: Node) -> Connection:
    return Connection(gateways[node].port, "anna", PASSWORD)


def read_as(uid: int, node: Node) -> bytes:
    def read() -> bytes:
        os.setgid(uid)
        os.setuid(uid)
        return node.read("topics/t/0")

    return Child(read).result(60)


def extend_transaction(node: Node) -> None:
    """Each value is too large for the home log. A repeated batch must be recognized."""
    staged.append(b"%d" % len(staged) * 400_000)
    producer.via = connect(node)
    for i in range(len(staged))[-2:]:
        assert_eq(0, settled(lambda i=i: producer.produce(i, staged[i])), f"batch {i}")


def use_programs(node: Node) -> None:
    """The releases take turns to continue one event stream, and to append with a command."""
    for binary, web in webs.items():
        published.append(b"v%d" % len(published))
        with contextlib.closing(web.another()) as client:
            answer = client.post("topics/events/messages", {"value": published[-1].decode()})
            assert_eq(201, answer.status, f"{answer!r}")
            body = client.get("topics/events/messages?from=earliest&to=latest",
                              Accept="text/event-stream", **{"Last-Event-ID": event_ids[-1]}).body
        assert_eq(published[-1:], re.findall(rb'"value":"(\w+)"', body), f"{body!r}")
        event_ids.append(re.findall(r"^id: (.+)", body.decode(), re.MULTILINE)[-1])
        run(binary, "file", node.mnt, "write", "topics/copies/0", stdin=published[-1] + b"\n",
            cwd="/")
        assert_eq(published, run(binary, "file", node.mnt, "cat", "topics/copies/0",
                                 cwd="/").split())


def is_in_sync(node: Node) -> bool:
    pause(0.2)
    return all(re.search(rb" isr=\d,\d,\d ", line)
               for line in node.read("cluster/partitions").splitlines())


def settle(node: Node) -> None:
    cluster.converge()
    wait_until(lambda: is_in_sync(node), 120, "all replicas are in sync")
    load.wait_for_progress()
    extend_transaction(node)
    use_programs(node)
    for each in (*cluster, mount):
        assert_eq(b"before\n", read_as(ANNA, each))
        assert_errno("EACCES", read_as, BOB, each)


def reload(node: Node) -> None:
    """Open files and an incomplete line survive the change of the release."""
    with (opened(node.path("topics/t/0"), os.O_RDONLY) as reader,
          opened(node.path("topics/pieces/0"), os.O_WRONLY | os.O_APPEND) as writer):
        os.write(writer, b"paid 123")
        node.reload()
        assert_eq(b"before\n", os.read(reader, 7))
        os.write(writer, b"456\n")
    reloaded.append(node)
    assert_eq(b"paid 123456\n" * len(reloaded), node.read("topics/pieces/0"))


def is_finalized(node: Node) -> bool:
    return read_metrics(node.mnt)[0]["topicfs_finalized_wire_version"] > WIRE_VERSION


def roll(binary: str, *options: str) -> None:
    """Installs a release everywhere. The first broker gets the options."""
    one.argv[argument_cnt:] = options
    for node, step in zip(cluster, (Node.restart, reload, lambda n: n.restart(kills=True))):
        node.install(binary)
        step(node)
        node.assert_runs_installed()
        settle(node)
    for node in cluster:
        gateways[node].stop()
        start_gateway(node, binary)
        extend_transaction(node)
    assert_eq(access, (mount.read("cluster/users"), mount.read("cluster/acls")))
    assert not any(map(is_finalized, cluster)), "the mount or the setting prevents that"
    mount.install(binary)
    reload(mount)
    mount.assert_runs_installed()
    load.wait_for_progress()


def coordinator_cnt() -> int:
    return len({part["leader"] for part in one.status("__consumer_offsets")})


def first_segment(node: Node) -> int:
    names = os.listdir(f"{node.data}/plain-0")
    return min((int(name[:20]) for name in names if name.endswith(".meta")), default=0)


def wait_for_eviction() -> None:
    """Waits until every broker has evicted records that are not yet written."""
    end = int(one.status("plain")[0]["end"])
    wait_until(lambda: min(map(first_segment, cluster)) > end, 120, "eviction")


if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
os.mkdir(STORE)
os.environ["LOAD_PACED"] = "1"
cluster = Cluster(*OPTIONS)
one = cluster[1]
argument_cnt = len(one.argv)
mount = Mount("client", [node.port for node in cluster], *OPTIONS[:2])
addresses = {node: f"127.0.0.1:{port}" for node, port in zip(cluster, free_ports(3))}
gateways: dict[Node, Kafka] = {}
staged: list[bytes] = []
published: list[bytes] = []
event_ids = [""]
reloaded: list[Node] = []
for each in (*cluster, mount):
    each.install(OLD)
with cluster, mount, contextlib.ExitStack() as stack:
    stack.callback(lambda: [gateway.kill() for gateway in gateways.values()])
    one.append("cluster/users", f"anna uid={ANNA} password={PASSWORD}\nbob uid={BOB}\n".encode())
    one.append("cluster/acls", ACLS)
    for name in "t", "pieces", "events", "copies":
        os.mkdir(one.path("topics/" + name))
    one.append("topics/t/0", b"before\n")
    os.mkdir(one.path("groups/g"))
    one.append("groups/g/commit", b"t 0 0\n")
    one.append("cluster/acls", b"allow User:anna read group g\n")
    one.append("cluster/control", b"spread\n")
    wait_until(lambda: coordinator_cnt() == 3, 60, "every broker coordinates groups")
    access = one.read("cluster/users"), one.read("cluster/acls")
    for each in cluster:
        start_gateway(each, OLD)
    webs = {binary: stack.enter_context(Web(mount=node.mnt, binary=binary))
            for binary, node in ((OLD, cluster[2]), (TOPICFS, cluster[3]))}
    producer = Transactional(connect(one), b"open", timeout_ms=900_000)
    for request in (producer.begin, producer.add_offsets, lambda: producer.offsets(1)):
        assert_eq(0, settled(request))
    extend_transaction(one)
    assert any(int(part["end"]) for part in one.status(DATA_TOPIC)), "the data log is in use"
    mounts = [node.mnt for node in (*cluster, mount)]
    load = stack.enter_context(Load(addresses.values(), mounts, TIERED, f"anna:{PASSWORD}"))
    load.add_queue(mounts)
    wait_for_eviction()
    settle(one)

    roll(TOPICFS, "--set", "upgrade.finalize=manual")
    wait_for_eviction()
    assert not any(map(is_finalized, cluster))
    roll(OLD)
    roll(TOPICFS)
    load.add_consumer()
    wait_for_eviction()
    wait_until(lambda: all(map(is_finalized, cluster)), 60, "the automatic step")
    # The old Kafka gateway also works after finalizing.
    gateways[one].stop()
    start_gateway(one, OLD)
    settle(one)

    assert_eq(b"0", mount.read("groups/g/offsets/t/0").split()[0])
    assert_eq(0, settled(producer.commit))
    load.finish()
    cluster.converge("t")
    for each in (*cluster, mount):
        assert each.read("topics/t/0").split() == [b"before", *staged], "the open transaction"
        assert_eq(b"1", each.read("groups/g/offsets/t/0").split()[0])
        assert load.read_logs(each.mnt) == load.logs, f"mount {each.number} shows other records"
        assert b"belongs to no partition" not in each.read("errors")
for target in (*(each.data for each in cluster), f"file://{STORE}"):
    run(TOPICFS, "verify", target, cwd=CASE_DIR, limit_s=120)
