"""The contents of 29e0ce5.tar.xz: fill() writes them with that release, and check() reads them with
this version. make_release.py describes the directories."""
import contextlib
import json
import os
from collections.abc import Iterator

from clients import OUT_OF_ORDER, UNKNOWN_PRODUCER, Kafka, batch_of, numbered
from kafka_wire import Connection, Transactional, settled
from queues import Worker, ack
from t import assert_eq, assert_errno, wait_until
from three import Cluster, Node

from lib.releases import ANNA, CENTURY_MS, LINES, URL, check_new_formats, read_as, show

SETTINGS = ("journal.bytes=1048576", "offsets.topic.num.partitions=3", "log.retention.ms=-1",
            "log.retention.check.interval.ms=100", "log.cleaner.backoff.ms=20",
            "offsets.retention.minutes=2147483647", f"producer.id.expiration.ms={CENTURY_MS}")
# Later releases have internal topics with these names.
TAKEN = ("__topicfs_producers", "__topicfs_transaction_data")
TOPICS = ("t", "once", "deleted", "compacted", "stock", *TAKEN)
GROUPS = [f"g{i}" for i in range(8)]
MONEY = '{"type":"record","name":"Money","fields":[]}'
# This release gave another ID to a schema that differs only in whitespace.
SCHEMAS = {"money": MONEY, "spaced": " " + MONEY,
           "stock": json.dumps({"pattern": r"^[\w.-]+@\d{3}\u00e9$", "items": {"$id": "a#"}}),
           "tuple": '{"$schema":"http://json-schema.org/draft-07/schema#","items":[{}]}'}
# The release's gateway splits this batch into several appends.
SPLIT = batch_of([b"x" * 100_000] * 30, 7, 0, 2, compression=1)
LARGE = b"x" * 400_000  # is staged in the internal data topic
FILES = ("cluster/schemas", *(f"schemas/{name}/1" for name in SCHEMAS), "topics/t/0.json",
         *(f"topics/{name}/0.json" for name in TAKEN),
         *(f"groups/{name}/offsets/t/0" for name in GROUPS))


def brokers(*settings: str) -> Cluster:
    return Cluster(*(word for setting in SETTINGS + settings for word in ("--set", setting)))


def replicas(node: Node) -> list[str]:
    return [part["replicas"] for name in TOPICS for part in node.status(name)]


def write_schema(node: Node, subject: str, text: str) -> None:
    os.mkdir(node.path("schemas/" + subject))
    with open(node.path(f"schemas/{subject}/1"), "w", encoding="utf-8") as f:
        f.write(text)


@contextlib.contextmanager
def fill(cluster: Cluster) -> Iterator[dict]:
    """Yields what the release shows."""
    node = cluster[1]
    for subject, text in SCHEMAS.items():
        write_schema(node, subject, text)
    for name in TOPICS:
        os.mkdir(node.path("topics/" + name), 0o700 if name == "once" else 0o755)
    node.append("topics/stock/config", b"schema=stock\n")
    for name in ("t", "compacted"):
        node.append(f"topics/{name}/config", b"segment.bytes=1024\n")
    for line in LINES:
        node.append("topics/t/0", line)
    for name in TAKEN:
        node.append(f"topics/{name}/producers/p", b"old\n")
    for i, name in enumerate(GROUPS):
        os.mkdir(node.path("groups/" + name))
        node.append(f"groups/{name}/commit", b"t 0 %d\n" % (len(LINES) - 1 - i))
    with Kafka(mount=node.mnt) as gateway:
        assert_eq([(0, 0), (0, 2)], gateway.produce(b"once", numbered(0, 2), SPLIT))
        for name in (b"deleted", b"compacted"):
            assert_eq([(0, 0)], gateway.produce(name, numbered(0, key=b"k")))
    node.append("cluster/control", b"delete-records deleted 0 latest\n")
    node.append("topics/compacted/config", b"cleanup.policy=compact\nmin.cleanable.dirty.ratio=0\n")
    for _ in range(3):
        node.append("topics/compacted/by-key/k", b"x" * 1000 + b"\n")
    # The release takes about a minute to start compacting.
    for each in cluster:
        wait_until(lambda n=each: b"0" not in n.read("topics/compacted/0"), 90, "compaction")
    for name in TOPICS:
        wait_until(lambda name=name: len(node.status(name)[0]["isr"].split(",")) == 3, 30)
    yield {"files": show(node, FILES), "replicas": replicas(node)}


def check_producers(node: Node) -> None:
    """The release forgot a producer when all its records were deleted."""
    with Kafka(mount=node.mnt) as gateway:
        via = Connection(gateway.port)
        for error, batch in ((0, SPLIT), (0, numbered(32)), (OUT_OF_ORDER, numbered(40))):
            assert_eq(error, settled(lambda batch=batch: via.produce(b"once", batch)))
        assert_eq("33", node.status("once")[0]["end"])
        for name in ("deleted", "compacted"):
            end = int(node.status(name)[0]["end"])
            # From version 7, a forgotten producer continues, and its retry is not stored again.
            for version, error in ((6, UNKNOWN_PRODUCER), (7, 0), (7, 0)):
                assert_eq(error, settled(lambda n=name, v=version:
                                         via.produce(n.encode(), numbered(1, key=b"k"), v)), name)
            assert_eq(end + 1, int(node.status(name)[0]["end"]), name)
        p = Transactional(via, b"p")
        for request in (p.begin, lambda: p.produce(0, LARGE, topic=TAKEN[1].encode()), p.commit):
            assert_eq(0, settled(request))
    assert b"old\n" + LARGE + b"\n" == node.read(f"topics/{TAKEN[1]}/0")
    for name in TAKEN:
        assert_eq(len(b"old\n"), os.stat(node.path(f"topics/{name}/producers/p")).st_size)
        assert_eq(2, sum(each.startswith(name) for each in os.listdir(node.path("topics"))), name)


def check_later_features(node: Node) -> None:
    """They apply to the topics, offsets and schemas of the release."""
    node.append("cluster/acls", b"allow User:%d read topic once\ndeny User:%d read topic t\n"
                % (ANNA, ANNA))
    assert read_as(ANNA, node, "topics/once/0").startswith(b"0\n1\n")
    assert_errno("EACCES", read_as, ANNA, node, "topics/t/0")
    node.append("groups/g0/config", b"mode=queue\n")
    with Worker("g0", mount=node.mnt) as worker:
        ack("g0", "accept", worker.take(LINES[-1].decode().strip()), mount=node.mnt)
        worker.assert_idle()
    node.append("topics/t/config", b"remote.storage.enable=true\nlocal.retention.bytes=0\n")
    wait_until(lambda: int(node.status("t")[0]["local_bytes"]) < 1024, 30, "eviction")
    assert_eq(b"".join(LINES), node.read("topics/t/0"))
    write_schema(node, "later", "  " + MONEY)
    assert b"id=1 subject=later " in node.read("cluster/schemas")
    # A Kafka gateway of 0.5.0 needs this word to offer transaction.version 2.
    assert b" gateways=new" in node.read("cluster/controller")


def check(shown: dict) -> list[str]:
    """Returns the data directories."""
    with brokers("remote.storage.url=" + URL) as cluster:
        node = cluster[1]
        check_new_formats(node)
        node.append("cluster/control", b"spread\n")
        wait_until(lambda: len({p["leader"] for p in node.status("__consumer_offsets")}) == 3, 60,
                   "the coordinators are spread")
        for each in cluster:
            assert_eq(shown["files"], show(each, FILES))
            assert_eq(shown["replicas"], replicas(each))
        node.append("topics/stock/0", '"a-b@123é"\n'.encode())
        assert_errno("EBADMSG", node.append, "topics/stock/0", b'"a b"\n')
        check_producers(node)
        check_later_features(node)
    return [each.data for each in cluster]
