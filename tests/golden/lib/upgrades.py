"""The contents of 47e0a9ce_upgrade.tar.xz: state of release 0.4.0 whose meaning the raise to the
wire version of 0.5.0 must keep. The cases 47e0a9ce_upgrade_*.py have the checks.

single   one broker after a shutdown, with groups from before commit=shell, outdated key indexes of
         both releases, and a Kafka transaction that staged keys before their topics were indexed
cluster  three brokers after kill -9, with a half-written commit, names that logins could see, and
         dynamic settings
"""
import glob
import os
import re
import time

from clients import Kafka
from kafka_administration import APPEND, BROKER, SET, Administrator
from kafka_wire import (
    Connection,
    DefaultRecordBatchBuilder,
    Transactional,
    error_at,
    produce_body,
    settled,
)
from shared_settings import fill, write_file
from t import assert_eq, opened, wait_until
from three import Cluster, Node, kill_together

from lib.raising import MANUAL
from lib.release_47e0a9ce import old_index_files
from lib.releases import CENTURY_MS, Single

# Nothing expires, however old the archive is.
SETTINGS = ("journal.bytes=1048576", "offsets.topic.num.partitions=1",
            "log.retention.check.interval.ms=100", f"trash.retention.ms={CENTURY_MS}",
            f"producer.id.expiration.ms={CENTURY_MS}",
            f"transactional.id.expiration.ms={CENTURY_MS}")
OFFSETS_MINUTES = 2 ** 31 - 2
KEYS = [f"k{n:03}" for n in range(300)]
DELETED_CNT = 100  # the first keys have tombstones
PARTITIONS = {"right": 1, "wrong": 0}  # the key `anna` belongs in partition 1
DIRECTORIES = "topics", "groups", "schemas", "transactions"


def brokers(cnt: int) -> Cluster:
    """Only broker 2 forbids deleting topics."""
    cluster = Single(()) if cnt == 1 else Cluster()
    for node in cluster:
        node.argv += [word for setting in SETTINGS for word in ("--set", setting)]
        write_file(node, "log.retention.ms=-1", f"offsets.retention.minutes={OFFSETS_MINUTES}",
                   f"delete.topic.enable={node.number != 2}")
    return cluster


def new_index_files(data: str) -> list[str]:
    return glob.glob(data + "/keyed-0/*.keyindex")


# ---- A single broker ----

def put_keys(node: Node, keys: list[str], value: bytes) -> None:
    node.append("topics/keyed/0.json", b"".join(
        b'{"key":"%s","value":%s}\n' % (key.encode(), value) for key in keys))


def fill_unfinalized(node: Node, successor: str) -> None:
    """Release 0.5.0 creates a group and an index before a downgrade. Release 0.4.0 then changes the
    log, and ignores that index."""
    node.append("cluster/control", b"create keyed key.index=true segment.bytes=4096\n")
    for value in b'"1"', b'"2"':
        put_keys(node, KEYS, value)
    argv, node.argv = node.argv, [successor, *node.argv[1:], *MANUAL]
    node.restart()
    os.mkdir(node.path("groups/unfinalized"))
    assert_eq(KEYS, os.listdir(node.path("topics/keyed/keys")))
    node.argv = argv
    node.restart()
    put_keys(node, KEYS[:DELETED_CNT], b"null")
    assert_eq(b"1\n2\n", node.read("topics/keyed/keys/k107/all"))
    wait_until(lambda: old_index_files(node.data), 30, "the index of 0.4.0")


def fill_groups(node: Node) -> None:
    os.mkdir(node.path("topics/t"))
    node.append("topics/t/0", b"one\ntwo\nthree\n")
    for name in "old", "manual", "deleted":
        os.mkdir(node.path("groups/" + name))
        node.append(f"groups/{name}/commit", b"t 0 1\n")
    node.append("groups/manual/config", b"commit=manual\n")
    os.rmdir(node.path("groups/deleted"))


def fill_staged_keys(node: Node) -> list[int]:
    """Returns the producer's ID and epoch."""
    with Kafka(mount=node.mnt) as gateway:
        p = Transactional(Connection(gateway.port), b"x", timeout_ms=900_000)
        assert_eq(0, settled(p.begin))
        for name, partition in PARTITIONS.items():
            node.append("cluster/control", f"create {name} num.partitions=2\n".encode())
            builder = DefaultRecordBatchBuilder(2, 0, True, p.id, p.epoch, 0, 1 << 20)
            builder.append(0, int(time.time() * 1000), b"anna", b"1", [])
            body = produce_body(name.encode(), bytes(builder.build()), p.name, partition)
            assert_eq(0, settled(lambda body=body: error_at(p.via.ask(0, 3, body), -22)))
            node.append(f"topics/{name}/config", b"key.index=true\n")
    return [p.id, p.epoch]


def fill_single(cluster: Cluster, successor: str) -> dict:
    fill_unfinalized(cluster[1], successor)
    fill_groups(cluster[1])
    return {"producer": fill_staged_keys(cluster[1])}


# ---- A cluster ----

def fill_settings(cluster: Cluster) -> None:
    fill(cluster, "kept")
    with Kafka(mount=cluster[3].mnt) as gateway:
        admin = Administrator(gateway.port)
        assert_eq(0, admin.alter("3", ("log.cleaner.delete.retention.ms", SET, "999999999"),
                                 kind=BROKER))
        # The second command has a hash of the dynamic settings, which a replay must compute alike.
        assert_eq(0, admin.alter("", ("log.roll.ms", SET, "999999"), kind=BROKER))
        assert_eq(0, admin.alter("", ("log.cleanup.policy", APPEND, "delete"), kind=BROKER))


def commit_halfway(cluster: Cluster) -> int:
    """One partition of `t` lacks its only broker, and then all brokers crash. Returns the node ID
    of that broker."""
    cluster[1].append("cluster/control", b"create in\n")
    cluster[1].append("cluster/control", b"create t num.partitions=3 replication.factor=1\n")
    cluster[1].append("topics/in/0", b"a\nb\n")
    os.mkdir(cluster[1].path("groups/g"))
    cluster[1].append("groups/g/config", b"commit=manual\n")
    os.mkdir(cluster[1].path("transactions/x"))
    cluster.wait_in_sync("__consumer_offsets")
    node = cluster[int(re.search(rb"topic=__consumer_offsets partition=0 leader=(\d+)",
                                 cluster[1].read("cluster/partitions"))[1])]
    away = next(each for each in cluster if each is not node)
    with opened(node.path("transactions/x/control"), os.O_RDWR) as control:
        os.write(control, b"begin")
        for partition in range(3):
            node.append(f"transactions/x/topics/t/{partition}", b"once\n")
        node.append("transactions/x/offsets/g", b"in 0 1\n")
        away.kill()
        assert_eq(6, os.write(control, b"commit"))
    kill_together(*(each for each in cluster if each is not away))
    return away.number


def fill_cluster(cluster: Cluster, _: str) -> dict:
    for directory in DIRECTORIES:
        os.mkdir(cluster[1].path(directory + "/secret"))
    cluster[1].append("topics/secret/0", b"record\n")
    fill_settings(cluster)
    return {"away": commit_halfway(cluster)}
