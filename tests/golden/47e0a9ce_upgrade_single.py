#!/usr/bin/env python3
# Groups of release 0.4.0 keep commit=next-read, also in the trash, and later groups get shell.
# Outdated key indexes of either release are ignored. A Kafka transaction that staged a key before
# key.index was set commits. If that key is in the wrong partition, the record is kept and reads by
# key fail. lib/upgrades.py has the contents.
import os
import re

from clients import Kafka
from kafka_wire import Connection, Transactional, settled
from lib import releases, upgrades
from lib.raising import MANUAL
from lib.release_47e0a9ce import old_index_files
from lib.upgrades import DELETED_CNT, KEYS, new_index_files
from t import assert_eq, assert_errno, opened, wait_until


def mode(name: str) -> str:
    return re.findall(r"^commit=(.*)$", node.read(f"groups/{name}/config").decode(), re.M)[0]


def check_index() -> None:
    assert_eq(KEYS[DELETED_CNT:], os.listdir(node.path("topics/keyed/keys")))
    assert not os.path.exists(node.path("topics/keyed/keys/k007/value"))
    assert_eq(b"1\n2\n", node.read("topics/keyed/keys/k107/all"))
    wait_until(lambda: not old_index_files(node.data), 10, "the index of 0.4.0 is deleted")


def check_staged_keys() -> None:
    with Kafka(mount=node.mnt) as gateway:
        p = Transactional(Connection(gateway.port), b"other")
        p.name, (p.id, p.epoch) = b"x", shown["producer"]
        assert_eq(0, settled(p.commit))
    assert_errno("ENOTSUP", node.read, "topics/wrong/keys/anna/value")
    wait_until(lambda: b"key.index=false" in node.read("topics/wrong/config"), 30)
    assert b"belongs in another partition" in node.read("errors")
    assert_eq(b"1\n", node.read("topics/wrong/0"))
    assert_eq(b"1\n", node.read("topics/right/keys/anna/all"))


def check_groups() -> None:
    """The default changes with the raise at startup, and not with finalizing."""
    os.mkdir(node.path("groups/raised"))
    with opened(node.path("groups/old/topics/t"), os.O_RDONLY) as fd:
        assert_eq(b"two\n", os.read(fd, 4))
        node.append("cluster/control", b"finalize\n")
        assert_eq(b"three\n", os.read(fd, 100))
    node.append("topics/t/redrive", b"start\n")
    os.mkdir(node.path("groups/new"))
    (entry,) = os.listdir(node.path("trash/groups"))
    os.rename(node.path("trash/groups/" + entry), node.path("groups/deleted"))
    wanted = {"old": "next-read", "unfinalized": "next-read", "deleted": "next-read",
              "manual": "manual", "raised": "shell", "new": "shell"}
    assert_eq(wanted, {name: mode(name) for name in wanted})
    for kills in True, False:
        node.restart(kills)
        assert_eq(wanted, {name: mode(name) for name in wanted})
    node.append("groups/old/config", b"commit=\n")
    assert_eq("shell", mode("old"))


releases.isolate()
shown, cluster = releases.unpack("47e0a9ce_upgrade", "single"), upgrades.brokers(1)
node = cluster[1]
node.argv += MANUAL
assert old_index_files(node.data) and new_index_files(node.data), "the archive lacks an index"
with cluster:
    check_index()
    check_staged_keys()
    check_groups()
releases.verify(node.data)
