#!/usr/bin/env python3
"""When a broker stops together with its gateway, the other brokers learn only of the election.
Clients therefore never see two leaders of a partition in one epoch. Java's admin client, which
sends some requests to every listed broker, no longer gets the stopped one."""
import struct

from kafka_wire import Connection
from three import *


def admin_broker_count():
    with contextlib.closing(Connection(ports[0])) as via:
        return struct.unpack_from(">i", via.ask(3, 4, struct.pack(">i?", 0, True)), 4)[0]


cluster, ports = Cluster(), free_ports(len(NODES))
for node, port in zip(cluster, ports):
    node.argv += ["--kafka", f"127.0.0.1:{port}"]
with cluster:
    wait_until(lambda: cluster[1].read("cluster/brokers").count(b" kafka=") == len(NODES), 30)
    cluster[1].append("cluster/control", b"create t num.partitions=3\n")
    cluster.wait_in_sync("t")
    assert_eq(3, admin_broker_count())
    cluster[3].stop()
    cluster.wait_in_sync("t", 2)
    wait_until(lambda: b"state=down" in cluster[1].read("cluster/brokers"), 30)
    assert_eq(2, admin_broker_count())
    assert b",ended" not in cluster[1].read("cluster/brokers")
    for partition in "012":
        run("kcat", "-P", "-b", f"127.0.0.1:{ports[0]}", "-t", "t", "-p", partition, stdin=b"x\n",
            cwd="/")
        assert_eq(b"x\n", cluster[1].read("topics/t/" + partition))
