#!/usr/bin/env python3
# The leader appends many requests of one connection before the first one is replicated, and
# responds to them in order.
import glob
import struct

from clients import Kafka
from kafka_wire import Connection, batch, produce_body
from three import *

CNT = 100

with Cluster("--set", "broker.session.timeout.ms=6000") as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.converge()
    cluster.wait_in_sync("t")
    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    followers = [node.pid for node in cluster if node is not leader]
    with Kafka(mount=leader.mnt) as kafka:
        client = Connection(kafka.port)
        assert_eq(0, client.produce(b"t", batch([b"x"])))
        for pid in followers:
            os.kill(pid, signal.SIGSTOP)
        for _ in range(CNT):
            client.send(0, 3, produce_body(b"t", batch([b"x"])))
        (values,) = glob.glob(f"{leader.data}/t-0/*.data")
        wait_until(lambda: os.path.getsize(values) == 2 * (CNT + 1), 20, "all are appended")
        for pid in followers:
            os.kill(pid, signal.SIGCONT)
        for offset in range(1, CNT + 1):
            assert_eq((0, offset), struct.unpack_from(">hq", client.receive(), -22))
