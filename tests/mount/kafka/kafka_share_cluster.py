#!/usr/bin/env python3
# flags: timeout=600 long=java-clients
# Java share consumers receive every record of 100 partitions on three brokers, also if the broker
# that coordinates their queue is killed together with its gateway.
import contextlib
import json
import os
import subprocess

from clients import Kafka
from share_client import ShareClient
from t import assert_eq, wait_until
from three import NODES, Cluster

SOURCE = os.environ["SOURCE"]
JAVA = ("java", "-XX:TieredStopAtLevel=1", "-cp", SOURCE + "/build/kafka-java/*",
        SOURCE + "/tests/mount/kafka/kafka_share_java.java")
PARTITIONS, RECORDS = 100, 50


def produce(node, stem):
    values = [[f"{stem}-{p}-{i}" for i in range(RECORDS)] for p in range(PARTITIONS)]
    for partition, lines in enumerate(values):
        node.append(f"topics/jobs/{partition}", "".join(v + "\n" for v in lines).encode())
    return [value for lines in values for value in lines]


def received():
    with open("received", encoding="utf-8") as f:
        return [line.split()[0] for line in f if line.endswith("\n")]


def is_drained(node):
    with contextlib.suppress(OSError):
        lags = [line.split()[4] for line in node.read("groups/jobs/lag").splitlines()[1:]]
        return lags == [b"0"] * PARTITIONS


def has_members(node):
    return json.loads(node.read("groups/jobs/state"))["members"]


with Cluster() as cluster, contextlib.ExitStack() as stack:
    kafka = {node: Kafka(mount=cluster[node].mnt) for node in NODES}
    for gateway in kafka.values():
        stack.callback(gateway.kill)
    os.mkdir(cluster[1].path("topics/jobs"))
    cluster[1].append("topics/jobs/config", b"num.partitions=%d\n" % PARTITIONS)
    cluster.wait_in_sync("jobs")
    wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == 3 for node in cluster),
               30, "the gateways are registered")
    assert_eq(0, ShareClient(kafka[1].port).configure(
        "jobs", auto_offset_reset="earliest", record_lock_duration_ms=10000))
    with open("received", "ab") as out:
        for _ in range(2):
            consumer = subprocess.Popen(
                [*JAVA, ",".join(k.address for k in kafka.values()), "implicit", "jobs"],
                stdout=out)
            stack.callback(consumer.wait)
            stack.callback(consumer.kill)
    sent = produce(cluster[1], "before")
    wait_until(lambda: is_drained(cluster[1]), 90, "the queue is empty")
    assert_eq(set(sent), set(received()))

    victim = int(cluster[1].status("__consumer_offsets")[0]["leader"])
    survivor = cluster[next(node for node in NODES if node != victim)]
    sent += produce(survivor, "during")
    kafka[victim].kill()
    cluster[victim].kill()
    cluster.wait_in_sync("jobs", 2)
    sent += produce(survivor, "after")
    wait_until(lambda: is_drained(survivor), 120, "the queue is empty again")
    assert_eq(set(sent), set(received()))
    wait_until(lambda: has_members(survivor), 60, "the consumers are members")
