#!/usr/bin/env python3
# Brokers compress records only for another rack, and not if their producer has compressed them.
# A follower catches up even if the messages arrive much faster than it can expand them.
import glob
import pathlib

from clients import Kafka
from kafka_wire import Connection, batch
from three import *

LINES = b"".join(b"order %d is reserved\n" % (i % 100) for i in range(5000))


def counted(node, side):
    name = b"topicfs_replication_compression_%s_bytes_total" % side
    return int(re.search(rb"\n%s (\d+)" % name, node.read("metrics"))[1])


def stored(node):
    paths = sorted(glob.glob(f"{node.data}/t-0/*.data"))
    return b"".join(pathlib.Path(path).read_bytes() for path in paths)


def configure(name, text):
    with opened(leader.path(name), os.O_WRONLY) as fd:
        os.write(fd, text)


cluster = Cluster()
leader, near, far = cluster
for broker, rack in zip(cluster, "aab", strict=True):
    broker.argv += ["--rack", rack]
with cluster:
    os.mkdir(leader.path("topics/t"))
    configure("topics/t/config", b"compression.type=producer\n")
    configure("cluster/control", b"reassign t 0 1,2,3")
    wait_until(lambda: leader.status("t")[0]["leader"] == "1", 30, "broker 1 leads")
    cluster.converge()
    cluster.wait_in_sync("t")

    with Kafka(mount=leader.mnt) as kafka:
        records = batch([os.urandom(5000).hex().encode()], codec=1)
        assert_eq(0, Connection(kafka.port).produce(b"t", records))
    assert_eq(0, counted(leader, b"input"), "bytes that were compressed twice")

    near.append("topics/t/0", LINES)
    assert_eq(0, counted(near, b"input"), "bytes that were compressed within a rack")
    far.append("topics/t/0", LINES)
    for broker in leader, far:
        assert 0 < 4 * counted(broker, b"output") < counted(broker, b"input")
    leader.append("topics/t/0", os.urandom(100000) + b"\n")

    far.stop()
    for _ in range(300):
        leader.append("topics/t/0", LINES)
    far.start()
    far.wait_ready()
    cluster.wait_in_sync("t")
    assert stored(leader) == stored(near) == stored(far)
