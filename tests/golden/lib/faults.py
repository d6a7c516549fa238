"""The contents of fc7f0ee8_faults.tar.xz, which only bugs of release 0.2.0 could write."""
import os
import subprocess

from clients import Kafka, short
from framings import batch, unportable, with_matches
from kafka_wire import Connection, Transactional, array, error_at, pack, settled
from t import assert_eq, wait_until
from three import Cluster, Node

from lib.releases import CENTURY_MS

USUAL = with_matches(2)
SENT = [each for bad in unportable().values() for each in (USUAL, bad)]
PARTITIONS = 17400
# Nothing expires, however old the archive is.
SETTINGS = ("journal.bytes=1048576", "offsets.topic.num.partitions=1", "log.retention.ms=-1",
            "offsets.retention.minutes=2147483647", f"transactional.id.expiration.ms={CENTURY_MS}")


def brokers() -> Cluster:
    return Cluster(*(word for setting in SETTINGS for word in ("--set", setting)))


def leader_of(cluster: Cluster, name: str) -> Node:
    return cluster[int(cluster[1].status(name)[0]["leader"])]


def fill_framings(cluster: Cluster) -> None:
    cluster[1].append("cluster/control", b"create kept compression.type=producer\n")
    cluster.wait_in_sync("kept")
    with Kafka(mount=cluster[1].mnt) as gateway:
        via = Connection(gateway.port)
        for codec, data, _ in SENT:
            assert_eq(0, via.produce(b"kept", batch(codec, data), 7))
    cluster.converge("kept")


def send_offsets(producer: Transactional, mark: bytes, per_request: int) -> None:
    assert_eq(0, settled(lambda: producer.add_offsets(1)))
    who = short(producer.name) + short(b"g") + pack("qh", producer.id, producer.epoch)
    for first in range(0, PARTITIONS, per_request):
        entries = (pack("iq", p, 0) + short(mark * 4096) for p in range(first, first + per_request))
        response = producer.via.ask(28, 0, who + array(short(b"t") + array(*entries)))
        assert_eq(0, error_at(response, -2))


def fill_large_commit(cluster: Cluster) -> None:
    cluster[1].append("cluster/control",
                      b"create t num.partitions=%d replication.factor=1\n" % PARTITIONS)
    os.mkdir(cluster[1].path("groups/g"))
    cluster.wait_in_sync("__consumer_offsets")
    gateway = Kafka(mount=leader_of(cluster, "__consumer_offsets").mnt)
    producer = Transactional(Connection(gateway.port), b"x", 600000)
    send_offsets(producer, b"a", 200)
    producer.send_end(True)
    wait_until(lambda: sum("precondition failed" in node.said() for node in cluster) > 1, 300,
               "two coordinators have aborted")
    gateway.kill()
    # A broker's process may be starting or aborting at this moment.
    for node in cluster:
        node.process.kill()
        node.process.wait()
        subprocess.run(["umount", "-l", node.mnt], stderr=subprocess.DEVNULL, check=False)
