#!/usr/bin/env python3
# flags: slow timeout=120
"""Three brokers repair compressed, transactional and compacted records. Some records are only on a
follower. Records that are nowhere are reported, and neither file nor Kafka readers skip them."""
from backups import *
from clients import Kafka
from kafka_wire import Connection, Fetcher, Transactional, settled
from three import *

GZIP = 1
OTHER = f"{CASE_DIR}/other"


def create(name, *settings):
    cluster[1].append("cluster/control", " ".join(("create", name, *TIERED, *settings)).encode())
    cluster.wait_in_sync(name)


def switch_store(node, old, new):
    node.argv = [word.replace(old, new) for word in node.argv]
    node.restart()
    cluster.wait_in_sync("t")


def await_eviction(name, end, nodes):
    wait_until(lambda: all(local_start(node.data, name) == end for node in nodes), 30, "eviction")


def commit_compressed(leader):
    with Kafka(mount=leader.mnt) as kafka:
        producer = Transactional(Connection(kafka.port), b"p")
        for first in 0, 10, 20:
            assert_eq(0, settled(producer.begin))
            assert_eq(0, producer.produce(first, *lines(first, 10).splitlines(), codec=GZIP))
            assert_eq(0, settled(producer.commit))
            await_eviction("t", first + 10, [leader])


def a_follower_has_the_only_copy():
    create("t", "compression.type=producer", "local.retention.ms=1")
    wait_until(lambda: has_backup(0), 30, "the first snapshot")
    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    other, keeper = (node for node in cluster if node is not leader)
    expect_log("is not this cluster's store")
    switch_store(keeper, STORE, OTHER)
    commit_compressed(leader)
    await_eviction("t", 30, [other])
    keeper.append("topics/t/config", b"local.retention.ms=-2\n")
    switch_store(keeper, OTHER, STORE)
    assert_eq(0, local_start(keeper.data, "t"))
    corrupt(ranges("t", 0))
    remove(ranges("t", 10))
    corrupt(ranges("t", 20))
    other.append("cluster/control", b"repair-store\n")
    wait_until(lambda: has_backup(30), 30, "the repair")
    wait_until(lambda: not metric('topic_remote_lost_records{topic="t"}', leader.mnt))
    cluster.converge()
    assert_eq(lines(0, 30), leader.read("topics/t/0"))


def a_compacted_log_is_uploaded_again():
    create("keys", "cleanup.policy=compact")
    for key in "ab":
        cluster[1].append("topics/keys/0.json",
                          json.dumps({"key": key, "value": key * 1100}).encode() + b"\n")
    await_upload("keys", cluster[1].mnt)
    remove(objects("keys"))
    cluster[2].append("cluster/control", b"repair-store\n")
    wait_until(lambda: has_backup(32), 30, "the repair")


def lost_records_are_an_error():
    create("gap", "local.retention.ms=1")
    node = cluster[int(cluster[1].status("gap")[0]["leader"])]
    for first in 0, 10, 20:
        node.append("topics/gap/0", lines(first, 10))
        await_eviction("gap", first + 10, cluster)
    remove(objects("gap", ".manifest") + ranges("gap", 10))
    node.append("topics/gap/0", lines(30, 10))
    await_eviction("gap", 40, cluster)
    wait_until(lambda: metric('topic_remote_lost_records{topic="gap"}', node.mnt) == 10)
    assert_eq({b"10 to 19"},
              set(re.findall(rb"gap/0.*lost the offsets (.*?),", node.read("errors"))))
    assert_eq(lines(0, 10), node.read("topics/gap/0@0..10"))
    assert_eq(lines(20, 20), node.read("topics/gap/0@20..40"))
    expect_log("a read failed: missing object")
    assert_errno("EIO", node.read, "topics/gap/0")
    with Kafka(mount=node.mnt) as kafka:
        before, lost, after = (
            Fetcher(Connection(kafka.port)).fetch({(b"gap", 0): at}, wait_ms=20000)[b"gap", 0]
            for at in (0, 10, 20))
        assert_eq(lines(0, 10).splitlines(), before.values)
        assert lost.error and not lost.values, lost
        assert_eq(lines(20, 10).splitlines(), after.values[:10])
    node.append("cluster/control", b"delete-records gap 0 20\n")
    wait_until(lambda: has_backup(52), 30, "a backup without the gap")


os.mkdir(STORE)
os.mkdir(OTHER)
with Cluster(*OPTIONS) as cluster:
    a_follower_has_the_only_copy()
    a_compacted_log_is_uploaded_again()
    lost_records_are_an_error()
