#!/usr/bin/env python3
"""A new broker serves share consumers and their administration while a broker of 0.4.0 coordinates
the queue, and a gateway of 0.4.0 serves them on a new broker. Sessions and leases outlast the rest
of the upgrade."""
import concurrent.futures
import os

from clients import Kafka
from share_client import ACCEPT, RECORD_STATE, RELEASE, Session, ShareClient
from t import TOPICFS, assert_eq, wait_until
from three import Cluster, Node, release

OLD = release("47e0a9ce")


def upgrade(node: Node) -> None:
    node.install(TOPICFS)
    node.reload()
    node.assert_runs_installed()
    cluster.wait_in_sync("__consumer_offsets")


def coordinator() -> Node:
    return cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]


def use(kafka: Kafka, name: str) -> Session:
    """Returns a session that has leased offset 3."""
    os.mkdir(entry.path("topics/" + name))
    entry.append(f"topics/{name}/0", b"a\nb\n" + b"c" * 600000 + b"\n")
    c = ShareClient(kafka.port)
    assert_eq(0, c.configure(name, record_lock_duration_ms=600000))
    assert_eq([0], c.seek(name, name, {0: 0}))
    assert_eq(0, c.forget(name, name))
    assert_eq({}, c.starts(name))
    assert_eq([0], c.seek(name, name, {0: 1}))
    assert_eq({(name, 0): (1, 2)}, c.starts(name))
    s = Session(c, name, "m", name)
    assert_eq([(0, 1, 1, b"b")], s.take(1))
    assert_eq({0: 0}, s.ack((0, 1, 1, RELEASE)))
    assert_eq([(0, 1, 2, b"b")], s.take(1))
    assert_eq([600000], [len(r.value) for r in s.take(1)])
    assert_eq({0: 0}, s.ack((0, 1, 2, ACCEPT)))
    assert_eq({0: RECORD_STATE}, s.ack((0, 3, 3, ACCEPT)))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(s.take, 1)
        entry.append(f"topics/{name}/0", b"d\n")
        assert_eq([(0, 3, 1, b"d")], waiting.result())
    return s


cluster = Cluster()
for each in cluster:
    each.install(OLD)
with cluster:
    cluster[1].make_group("first")
    cluster.wait_in_sync("__consumer_offsets")
    entry, other = (node for node in cluster if node is not coordinator())
    last = coordinator()
    upgrade(entry)
    with Kafka(mount=entry.mnt) as new, Kafka(mount=entry.mnt, binary=OLD) as old:
        sessions = {"new": use(new, "new"), "old": use(old, "old")}
        assert coordinator() is last
        upgrade(other)
        upgrade(last)
        wait_until(lambda: b"unfinalized" not in entry.read("cluster/controller"), 60, "finalized")
        for name, session in sessions.items():
            assert_eq({0: 0}, session.ack((0, 3, 3, ACCEPT)), name)
            entry.append(f"topics/{name}/0", b"e\n")
            assert_eq([(0, 4, 1, b"e")], session.take())
        use(new, "finalized-new")
        use(old, "finalized-old")
