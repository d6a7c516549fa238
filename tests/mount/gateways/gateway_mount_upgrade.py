#!/usr/bin/env python3
"""Gateways and commands work on the mount of a 0.4.0 broker, through its socket and through its
tunnel, and continue when a reload upgrades that broker. A Kafka gateway is upgraded after its
broker, so the one of 0.4.0 must continue too."""
import json
import os

from clients import Kafka
from share_client import ACCEPT, Session, ShareClient
from t import TOPICFS, assert_eq, run, wait_until
from three import Cluster, Node, release
from web import Web

SCHEMA = {"schema": json.dumps({"type": "string"}), "schemaType": "JSON"}


def use_everything(node: Node, web: Web, kafka: Kafka, name: str) -> None:
    for each in name, name + "-out":
        assert_eq(201, web.post("topics", {"name": each}).status)
    assert_eq(201, web.post(f"topics/{name}/messages", {"value": "one"}).status)
    polled = web.poll(f"topics/{name}/messages?group_id={name}-http&timeout=10000")
    assert_eq(["one"], [message["value"] for message in polled.json["messages"]])
    for path in "health", "cluster/stats", "/config", "/subjects?deleted=true":
        assert_eq(200, web.get(path).status, path)
    registered = web.post(f"/subjects/{name}/versions", SCHEMA).json
    assert_eq(registered["id"], web.post(f"/subjects/{name}", SCHEMA).json["id"])

    for queue in name + "-work", name + "-share":
        os.mkdir(node.path("groups/" + queue))
        node.append(f"groups/{queue}/config", b"mode=queue\n")
    session = Session(ShareClient(kafka.port), name + "-share", "m", name)
    job, = wait_until(lambda: session.fetch(1, MaxWaitMs=1000))
    assert_eq({0: 0}, session.ack((0, job.offset, job.offset, ACCEPT)))

    where = "--mount", node.mnt, "--once"
    assert_eq(b"one", run(TOPICFS, "work", *where, name + "-work", name, "--", "cat", cwd="/"))
    run(TOPICFS, "pipe", *where, name + "-pipe", name, name + "-out", "--", "cat", cwd="/")
    assert_eq(b"one\n", run(TOPICFS, "file", node.mnt, "cat", f"topics/{name}-out/0", cwd="/"))


cluster = Cluster()
for each in cluster:
    each.install(release("47e0a9ce"))
with cluster:
    os.rename(cluster[2].data + "/socket", cluster[2].data + "/moved")
    for broker in cluster[1], cluster[2]:
        with (Web(mount=broker.mnt) as http, Kafka(mount=broker.mnt) as gateway,
              Kafka(mount=broker.mnt, binary=release("47e0a9ce")) as old):
            wait_until(lambda b=broker: b.read("cluster/brokers").count(b" kafka=") >= 1)
            use_everything(broker, http, old, f"before{broker.number}")
            broker.install(TOPICFS)
            broker.reload()
            broker.assert_runs_installed()
            use_everything(broker, http, gateway, f"after{broker.number}")
            use_everything(broker, http, old, f"old{broker.number}")
