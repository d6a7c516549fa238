"""What 47e0a9ce.tar.xz (release 0.4.0) has in addition to the contents of release_fd1a0434.py: bare
batches, key indexes, a producer's incomplete line in pieces, entries of the trash with their rules
and schemas, and recorded deletions of records. The last two are both in a metadata snapshot and in
the log after it. Broker 3 was killed before the last deletion, and still has those records."""
import glob
import json
import os
from collections.abc import Callable

from clients import Kafka
from kafka_group_client import GroupClient
from t import CASE_DIR, TOPICFS, assert_eq, assert_errno, opened, run, wait_until
from three import Cluster, Node
from twins import COUNT, consumed, directory_version, orders

from lib import release_fd1a0434
from lib.release_fc7f0ee8 import field
from lib.releases import BOB, LINES, check_files, read_as, show, unpack, wait_until_online

# The release recorded the boot ID combined with an ID of the file system, which differs between
# kernels. A broker also accepts a recorded ID that equals the boot ID.
SAME_BOOT = "a5058bed-0000-4000-0853-000000000001"
PLACES = ("snapshot", "log")
PIECES = [bytes([letter]) * 5000 for letter in b"abc"]
PIECE = 5  # key type of a producer's record
KEYS, KEYED_CNT = 7, 200
RUN_CNT = 33_000  # enough for the index of an active segment to write a run
FILES = ("topics/bare/0.json", "topics/keyed/0.json", *(f"topics/cut-{p}/0.json" for p in PLACES))


def denial(place: str) -> bytes:
    return f"deny User:bob read topic secret-{place}\n".encode()


def snapshots(data: str) -> list[str]:
    return glob.glob(data + "/__cluster_metadata-0/*.checkpoint")


def old_index_files(data: str) -> list[str]:
    return glob.glob(data + "/*/*.keys") + glob.glob(data + "/*/*.keyruns")


# ---- Writing ----

def fill_records(cluster: Cluster, release: str) -> None:
    node = cluster[1]
    for words in b"bare", b"pieces", b"keyed key.index=true segment.bytes=4096", \
            b"run key.index=true":
        node.append("cluster/control", b"create %s\n" % words)
    with Kafka(mount=node.mnt) as gateway:
        for number in range(2):
            assert_eq(0, GroupClient(gateway.port).produce(b"bare", orders(number, 0), version=7))
    for i in range(KEYED_CNT):
        node.append("topics/keyed/0.json", b'{"key":"%d","value":"%d"}\n' % (i % KEYS, i))
    for cnt in RUN_CNT - 1, 1:
        node.append("topics/run/0.json", b'{"key":"k","value":""}\n' * cnt)
    pattern = "/run-0/*.keyruns" if release == "47e0a9ce" else "/run-0/*.keyindex"
    for each in cluster:
        each.read("topics/run/keys/k/value")
        wait_until(lambda n=each: glob.glob(n.data + pattern), 10, "a run")
    with opened(node.path("topics/pieces/producers/p"), os.O_WRONLY | os.O_CREAT) as fd:
        for piece in PIECES:
            os.write(fd, piece)
            os.fsync(fd)


def fill_metadata(cluster: Cluster, place: str) -> None:
    """Kills broker 3, because a deletion of records is recorded only if a replica is down."""
    node = cluster[1]
    secret, cut = f"secret-{place}", f"cut-{place}"
    os.mkdir(node.path("schemas/" + secret))
    with open(node.path(f"schemas/{secret}/1"), "wb") as f:
        f.write(b'{"type":"string"}')
    for words in f"{secret} schema={secret}", cut:
        node.append("cluster/control", f"create {words}\n".encode())
    node.append(f"topics/{secret}/0", b'"salary"\n')
    node.append("cluster/acls", denial(place))
    os.rmdir(node.path("topics/" + secret))
    node.append("cluster/acls", b"remove " + denial(place))
    node.append(f"topics/{cut}/0", b"".join(LINES))
    if 3 in cluster.nodes:
        cluster.converge(cut)
        cluster[3].kill()
        wait_until(lambda: b"state=down" in node.read("cluster/brokers"), 30, "broker 3 is down")
        wait_until(lambda: "state" not in node.status(cut)[0], 30, "the topic is online")
    node.append("cluster/control", f"delete-records {cut} 0 25\n".encode())


def fill(cluster: Cluster, add_commands: Callable[[Node, int], None], release: str) -> dict:
    node = cluster[1]
    fill_records(cluster, release)
    fill_metadata(cluster, "snapshot")
    if 3 in cluster.nodes:
        cluster[3].start()
        cluster[3].wait_ready()
    assert not snapshots(node.data), "the snapshot came too early"
    while not all(snapshots(each.data) for each in cluster):
        add_commands(node, 20)
    fill_metadata(cluster, "log")
    return {"newest": {"files": show(node, FILES)}}


# ---- Reading ----

def check_contents(name: str) -> None:
    """Every data directory has the formats that the archive is meant to cover."""
    unpack("47e0a9ce", name)
    for data in glob.glob(CASE_DIR + "/data?"):
        rows = [json.loads(line) for line in run(TOPICFS, "dump", data, cwd="/").splitlines()]
        assert_eq(3, directory_version(data))
        assert_eq([0, 0], [row.get("codec") for row in rows
                           if row["type"] == "batch" and row["topic"] == "bare"])
        for pattern in "keyed-0/*.keys", "run-0/*.keyruns":
            assert glob.glob(f"{data}/{pattern}"), "no " + pattern
        assert any(field(row, "key")[:2] == bytes([1, PIECE]) and PIECES[2] in field(row, "value")
                   for row in rows if row["type"] == "record"), "no piece"
        (snapshot,) = snapshots(data)
        with open(snapshot, "rb") as f:
            assert_eq(15, int.from_bytes(f.read(8)[4:], "little"), "version of the snapshot")
        trims = [change for row in rows if row["type"] == "command"
                 for change in row.get("changes", ()) if change["change"] == "trim"]
        assert trims or "single" in name, "no recorded deletion"


def check_trash(node: Node, place: str) -> None:
    secret = f"secret-{place}"
    (entry,) = (e for e in release_fd1a0434.entries(node, "topics") if secret in e)
    assert_errno("EACCES", read_as, BOB, node, entry + "/0")
    assert_errno("EBUSY", os.unlink, node.path(f"schemas/{secret}/1"))
    assert_errno("EACCES", os.rename, node.path(entry), node.path("topics/" + secret))
    node.append("cluster/acls", denial(place))
    os.rename(node.path(entry), node.path("topics/" + secret))
    node.append("cluster/acls", b"remove " + denial(place))
    wait_until(lambda: "state" not in node.status(secret)[0], 30, "the topic is online")
    assert_eq(b'"salary"\n', read_as(BOB, node, f"topics/{secret}/0"))


def check(cluster: Cluster, shown: dict) -> None:
    node = cluster[1]
    for place in PLACES:
        check_trash(node, place)
    release_fd1a0434.check(cluster, shown)
    wait_until_online(cluster)
    for each in cluster:
        for place in PLACES:
            wait_until(lambda n=each, p=place: n.status("cut-" + p)[0]["start"] == "25", 30, place)
        check_files(each, shown["newest"], FILES)
        assert_eq([b"%d" % i for i in range(3, KEYED_CNT, KEYS)],
                  each.read("topics/keyed/keys/3/all").split())
        assert_eq(RUN_CNT, len(each.read("topics/run/keys/k/all")))
        assert_eq([str(key) for key in range(KEYS)], os.listdir(each.path("topics/keyed/keys")))
        wait_until(lambda n=each: not old_index_files(n.data), 10, "the old index is deleted")
        assert b"topicfs_key_index_discards_total 0\n" in each.read("metrics")
    with Kafka(mount=node.mnt) as gateway:
        assert_eq(2 * COUNT, len(consumed(GroupClient(gateway.port), "bare", 0)))
    assert_eq(len(b"".join(PIECES)), os.stat(node.path("topics/pieces/producers/p")).st_size)
    node.append("topics/pieces/producers/p", b"\n")
    assert node.read("topics/pieces/0") == b"".join(PIECES) + b"\n", "the line in pieces"
