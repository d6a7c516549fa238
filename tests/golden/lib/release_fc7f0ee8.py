"""What fc7f0ee8.tar.xz (release 0.2.0) has in addition to the contents of releases.py: compressed
batches, a link whose mirror has skips, and stored group members. The directory `source` belongs to
the broker that the link reads."""
import base64
import contextlib
import glob
import json
import os
from collections.abc import Iterator

from clients import Kafka
from kafka_group_client import GroupClient, Subscriber, assignment, subscription
from kafka_wire import settled
from sites import Link, Site
from t import CASE_DIR, TOPICFS, assert_eq, opened, run, wait_until
from three import Cluster, Node
from twins import COUNT, TWINS, consumed, directory_version, orders, produce
from web import Web

from lib.releases import LINES, check_files, show, unpack

SOURCE_PORT = 9092  # in the private network of isolate()
CODECS = (1, 2, 3, 4)
FOREVER_MS = 2 ** 31 - 1
STATE, ROSTER = 2, 15  # key types in __consumer_offsets
STREAM, STATIC, RESUMABLE = 1, 2, 8  # flags of a member in a STATE record
FILES = ("topics/kept/0.json", "topics/gaps/0.json", "links/l/config")


def source_site() -> Site:
    site = Site("source", 1, "--set", "journal.bytes=0", "--set", "log.retention.ms=-1", "--set",
                "log.cleaner.backoff.ms=20", "--set", "offsets.topic.num.partitions=1")
    node = site[1]
    node.data = node.argv[node.argv.index("--data") + 1] = CASE_DIR + "/source"
    site.address = node.argv[-1] = f"127.0.0.1:{SOURCE_PORT}"
    return site


def link_of(cluster: Cluster) -> Link:
    """Site's methods also work on a running cluster that has no gateways."""
    site = Site("target", gateways=False)
    site.nodes = cluster.nodes
    return Link(site, "l")


def put_keys(node: Node, keys: str) -> None:
    for key in keys:
        record = {"key": key, "value": "v" * 600}
        node.append("topics/gaps/0.json", json.dumps(record).encode() + b"\n")


def members(node: Node, group: str) -> list:
    state = json.loads(node.read(f"groups/{group}/state"))
    return [[m["member_id"], m["assignment"]] for m in state["members"]]


# ---- Writing ----

def fill_link(cluster: Cluster) -> None:
    """The offsets that the source has compacted away become skips in the mirror."""
    with source_site() as source:
        source.create("gaps", 1, "cleanup.policy=compact", "segment.bytes=1024",
                      "min.cleanable.dirty.ratio=0", "delete.retention.ms=9000000000000")
        put_keys(source.any, "abbbbbcde")
        wait_until(lambda: len(source.records("gaps")) == 5, 30, "compaction")
        # The mirror copies this setting, so its own compaction does not remove the skips.
        source.any.append("topics/gaps/config", b"min.compaction.lag.ms=9000000000000\n")
        link_of(cluster).site.link(source, "topics=gaps").wait_copied(source, "gaps")


def fill_kafka(node: Node) -> dict:
    for name, setting in TWINS.items():
        node.append("cluster/control", f"create {name} {setting}\n".encode())
    with Kafka(mount=node.mnt) as gateway:
        client = GroupClient(gateway.port)
        for codec in CODECS:
            produce(client, orders(codec, codec))
        classic = client.lead("classic", subscription(["kept"]), assignment(["kept"]),
                              SessionTimeoutMs=FOREVER_MS)
        consumer = Subscriber(client, "consumer", SubscribedTopicNames=["kept"])
        consumer.wait_for("kept")
        for group, who in (("classic", classic), ("consumer", consumer.who())):
            assert_eq([0], client.commit(group, "kept", (0, 7, -1, group), **who))
    return {"classic": classic, "consumer": consumer.who()}


@contextlib.contextmanager
def fill(cluster: Cluster) -> Iterator[dict]:
    """Yields what the release shows, while a stream, a static `join` file and an HTTP client are
    members of groups."""
    node = cluster[1]
    fill_link(cluster)
    shown = fill_kafka(node)
    for group in ("stream", "static", "http"):
        os.mkdir(node.path("groups/" + group))
        node.append(f"groups/{group}/commit", b"packed 0 3\n")
    node.append("groups/static/config", b"session.timeout.ms=%d\n" % FOREVER_MS)
    web = Web(mount=node.mnt)
    stream = os.open(node.path("groups/stream/topics/packed"), os.O_RDONLY)
    join = os.open(node.path("groups/static/join"), os.O_RDWR)
    try:
        os.read(stream, 1)
        os.write(join, b"topics=packed instance=i\n")
        os.read(join, 4096)
        assert_eq(200, web.get("topics/packed/messages?group_id=http&max_messages=1").status)
        yield shown | {"static": members(node, "static"), "more": {"files": show(node, FILES)}}
    finally:
        web.kill()
        for fd in (stream, join):
            with contextlib.suppress(OSError):
                os.close(fd)


# ---- Reading ----

def field(row: dict, name: str) -> bytes:
    encoded = row.get(name + "_base64")
    return base64.b64decode(encoded) if encoded else (row[name] or "").encode()


def first_member_flags(state: bytes) -> int:
    """group_record.h specifies the record. Returns 0 if the group has no members."""
    at = 31
    for _ in range(state[29]):
        at += 21 + state[at + 20]
    return state[at] and state[at + 2]


def check_contents(name: str) -> None:
    """Every data directory has the formats that the archive is meant to cover."""
    unpack("fc7f0ee8", name)
    for data in glob.glob(CASE_DIR + "/data?"):
        rows = [json.loads(line) for line in run(TOPICFS, "dump", data, cwd="/").splitlines()]
        batches = [row for row in rows if row["type"] == "batch"]
        assert_eq(2, directory_version(data))
        assert_eq(CODECS, tuple(b["codec"] for b in batches
                                if b["topic"] == "kept" and "compressed" in b["attributes"]))
        assert any(b["topic"] == "gaps" and "skip" in b["attributes"] for b in batches), "no skip"
        assert any(row["type"] == "command" and row["kind"] == "link" for row in rows), "no link"
        stored = {field(row, "key"): field(row, "value") for row in rows
                  if row["type"] == "record" and row["topic"] == "__consumer_offsets"}
        assert_eq(2, sum(key[:2] == bytes([1, ROSTER]) for key in stored), "rosters")
        flags = {first_member_flags(v) for key, v in stored.items() if key[:2] == bytes([1, STATE])}
        # Only a cluster stores what it needs to resume a member.
        wanted = {RESUMABLE | f for f in (0, STREAM, STATIC)} if "cluster" in name else {STATIC}
        assert_eq(wanted, flags & wanted, "flags of the stored members")


def check_members(node: Node, shown: dict, client: GroupClient) -> None:
    classic, consumer = shown["classic"], shown["consumer"]
    assert_eq(0, settled(lambda: client.heartbeat("classic", **classic)))
    for group, who in (("classic", classic), ("consumer", consumer)):
        wait_until(lambda g=group: client.fetch(g) == [(0, 7, -1, g)], 30, "the offset is loaded")
        assert_eq([0], client.commit(group, "kept", (0, 8, -1, ""), **who), group)
    assert_eq(shown["static"], members(node, "static"))
    # These members did not survive the crash, so their partitions are assigned again.
    for group in ("stream", "http"):
        with opened(node.path(f"groups/{group}/topics/packed"), os.O_RDONLY) as fd:
            assert_eq(LINES[3], os.read(fd, len(LINES[3])), group)


def check(cluster: Cluster, shown: dict) -> None:
    for node in cluster:
        check_files(node, shown["more"], FILES)
    node = cluster[1]
    with Kafka(mount=node.mnt) as gateway:
        client = GroupClient(gateway.port)
        check_members(node, shown, client)
        assert_eq([codec for codec in CODECS for _ in range(COUNT)], client.codecs(b"kept"))
        assert_eq(consumed(client, "plain", 0), consumed(client, "kept", 0))
    with source_site() as source:
        put_keys(source.any, "f")
        link_of(cluster).wait_copied(source, "gaps")
