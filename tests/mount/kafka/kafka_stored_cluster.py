#!/usr/bin/env python3
# flags: slow timeout=150
"""Compressed batches in a cluster: replicas, forwarded appends, client-only mounts, repair, a
partition move, ACLs, an untrusted gateway, and tiered storage."""
from three import *
from buckets import as_options
from clients import Kafka
from corrupt import flip
from kafka_wire import Connection, Transactional, fetch_body, settled
from twins import *

STORE = f"{CASE_DIR}/store"
NOBODY, TOPIC_DENIED = 65534, 29
VALUE = b"paid and shipped " * 1000


def has_all(node):
    try:
        data = on_disk(node.data, "kept")
    except FileNotFoundError:  # a repair is replacing the file
        return False
    return all(body in data for body in bodies)


def check(node):
    end = leader.status("kept")[0]["end"]
    wait_until(lambda: all(node.status(name)[0]["end"] == end for name in TWINS))
    assert_same(node.mnt)


def move_away_and_back(node):
    rest = f"{leader.number},{follower.number}"
    leader.append("topics/kept/config", b"replication.factor=2\n")
    leader.append("cluster/control", f"reassign kept 0 {rest}\n".encode())
    wait_until(lambda: not os.path.exists(f"{node.data}/kept-0"), 60, "the replica is deleted")
    check(node)
    leader.append("topics/kept/config", b"replication.factor=3\n")
    cluster.wait_in_sync("kept")
    assert has_all(node)
    check(node)


def commit(via, name):
    """Commits a gzip batch. Returns how many plain values each replica has then."""
    producer = Transactional(via, name)
    assert_eq(0, settled(producer.begin))
    assert_eq(0, settled(lambda: producer.produce(0, VALUE, codec=1)))
    assert_eq(0, settled(producer.commit))
    return [on_disk(node.data, "t").count(VALUE) for node in cluster]


def use_untrusted_gateway(trusted):
    """Its user needs ACLs. It reads stored batches, but its own batches are stored plain."""
    wrapper = f"{CASE_DIR}/as-nobody"
    with open(wrapper, "w", encoding="utf-8") as f:
        f.write(f'#!/bin/sh\nexec setpriv --reuid={NOBODY} --regid={NOBODY} --clear-groups '
                '"$TOPICFS" "$@"\n')
    os.chmod(wrapper, 0o755)
    leader.append("cluster/control", b"create t\n")
    cluster.wait_in_sync("t")
    leader.append("cluster/acls", f"deny User:{NOBODY} read,write topic kept\n"
                  f"allow User:{NOBODY} read,write topic t\n"
                  f"allow User:{NOBODY} write transactional-id untrusted\n".encode())
    assert_eq([0, 0, 0], commit(trusted, b"trusted"))
    with Kafka("--socket", f"socket{other.number}", mount=None, binary=wrapper) as gateway:
        via = Connection(gateway.port)
        assert_eq(TOPIC_DENIED, via.produce(b"kept", orders(21, 4), version=7))
        assert_eq((TOPIC_DENIED, 0), gateway.fetch(b"kept", 100)[::2])
        assert_eq([1, 1, 1], commit(via, b"untrusted"))
        wait_until(lambda: [r[3] for r in consumed(via, "t", 0)] == [VALUE, VALUE])
        leader.append("cluster/acls", f"remove deny User:{NOBODY} read topic kept\n"
                      f"allow User:{NOBODY} read topic kept\n".encode())
        assert bodies[0] in via.ask(1, 10, fetch_body(b"kept", 100, 10))


allow_log("kept-0.* (do|does) not match (their|its) checksum")
os.mkdir(STORE)
cluster = Cluster(*as_options(
    f"remote.storage.url=file://{STORE}", "compression.type=producer", "log.scrub.interval.ms=300",
    "log.cleaner.backoff.ms=20", "log.retention.check.interval.ms=100"))
for each in cluster:
    each.argv += ["--socket", f"{CASE_DIR}/socket{each.number}"]
with cluster:
    for twin, setting in TWINS.items():
        cluster[1].append("cluster/control",
                          f"create {twin} segment.bytes=30000 {setting}\n".encode())
        cluster.wait_in_sync(twin)
    leader = cluster[int(cluster[1].status("kept")[0]["leader"])]
    follower, other = (node for node in cluster if node is not leader)
    ports = [node.port for node in cluster]

    with Mount("client", ports, "--set", "compression.type=producer") as client, \
            Kafka(mount=client.mnt) as kafka:
        via = Connection(kafka.port)
        sent = [produce(via, orders(n, n % 5)) for n in range(20)]
        bodies = [batch[61:] for n, batch in enumerate(sent) if n % 5]
        assert all(has_all(node) and directory_version(node.data) == 3 for node in cluster)
        check(client)
        assert bodies[0] in via.ask(1, 10, fetch_body(b"kept", 100, 10))

    with Kafka(mount=follower.mnt) as kafka:
        via = Connection(kafka.port)
        check(follower)
        response = via.ask(1, 10, fetch_body(b"kept", 0, 10))
        assert all(body in response for body in bodies)

        if not os.geteuid():
            use_untrusted_gateway(via)
        move_away_and_back(other)

        # One replica has a corrupt batch, and has lost the header of another segment.
        other.stop()
        assert_eq(1, flip(f"{other.data}/kept-0", bodies[0][100:]))
        with open(sorted(glob.glob(f"{other.data}/kept-0/*.meta"))[3], "r+b") as f:
            f.write(b"junk")
        other.start()
        other.wait_ready()
        wait_until(lambda: has_all(other) and "repaired segment" in other.said(), 60, "repaired")
        check(other)

        # The bucket has expanded batches, which zstdcat reads.
        leader.append("topics/kept/config", b"remote.storage.enable=true\nlocal.retention.bytes=0\n"
                      b"remote.upload.interval.ms=50\n")
        wait_until(lambda: len(glob.glob(f"{follower.data}/kept-0/*.meta")) == 1, 60, "evicted")
        check(follower)
        assert_eq(consumed(via, "plain", 0), consumed(via, "kept", 0))
        ranges = sorted(glob.glob(f"{glob.escape(STORE)}/**/*.zst", recursive=True))
        assert leader.read("topics/plain/0@0..1500") in run("zstdcat", *ranges, cwd="/")
