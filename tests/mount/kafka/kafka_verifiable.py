#!/usr/bin/env python3
# flags: timeout=1200 long=java-tools
# Kafka's own verification tools run while brokers and gateways are restarted and killed.
# VerifiableProducer writes to "in", TransactionalMessageCopier copies that to "out" with random
# aborts, and a VerifiableConsumer reads each topic. Both topics have every acknowledged record once
# and in order, and no consumer skips a record or returns to one that it has committed.
# TOPICFS_FAULTS sets the number of faults, TOPICFS_SEED their order.
import collections
import contextlib
import json
import os
import random
import signal
from collections.abc import Callable
from typing import Any

from clients import Kafka
from java_apps import KafkaCluster, Program
from t import CASE_DIR, allow_log, assert_eq, wait_until
from three import NODES, Cluster, free_ports

FAULT_CNT = int(os.environ.get("TOPICFS_FAULTS", "14"))
SEED = int(os.environ.get("TOPICFS_SEED", "1"))
FAULTS = ("restart broker", "reload broker", "kill broker", "kill supervisor", "restart gateway",
          "kill gateway", "kill copier")
PARTITION_CNT = 3
Records = set[tuple[int, int, str]]  # partition, offset and value


class Tool(Program):
    """It prints one JSON object per event."""

    def __init__(self, name: str, tool: str, options: str) -> None:
        super().__init__(name, "kafka-java", "org.apache.kafka.tools." + tool, *options.split())
        self.events: list[dict[str, Any]] = []
        self.position = 0

    def read(self, *names: str | None) -> list[dict[str, Any]]:
        """The events with these names so far. The copier's events have none."""
        with open(self.path, "rb") as f:
            f.seek(self.position)
            for line in f:
                if line.endswith(b"\n"):
                    self.position += len(line)
                    self.events += [json.loads(line)] if line.startswith(b"{") else []
        return [event for event in self.events if event.get("name") in names]

    def records(self, name: str) -> Records:
        return {(e["partition"], e["offset"], e["value"]) for e in self.read(name)}

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(120)


class Copier:
    """The tool exits at the end offsets that it saw at its start, and is then started again."""

    def __init__(self, c: KafkaCluster, stack: contextlib.ExitStack) -> None:
        self.servers, self.stack = c.servers, stack
        self.run_cnt = 0
        self.start()

    def start(self) -> None:
        self.run_cnt += 1
        self.tool = self.stack.enter_context(Tool(
            f"copier{self.run_cnt}", "TransactionalMessageCopier",
            f"--broker-list {self.servers} --input-topic in --input-partition 0 --output-topic out"
            " --consumer-group copier --transactional-id copier --transaction-size 40"
            " --group-mode --use-group-metadata --enable-random-aborts"))

    def keep_running(self) -> None:
        if self.tool.process.poll() is not None:
            assert_eq(0, self.tool.process.returncode, self.tool.output()[-3000:])
            self.start()

    def run_until(self, condition: Callable[[], bool], what: str) -> None:
        wait_until(lambda: self.keep_running() or condition(), 300, what)

    def copied(self) -> tuple[int, int]:
        return self.run_cnt, max((e["totalProcessed"] for e in self.tool.read(None)), default=0)

    def wait_for_more(self) -> None:
        before = self.copied()
        self.run_until(lambda: (now := self.copied()) > before and now[1] > 0, "the copier commits")


def start_consumer(c: KafkaCluster, topic: str, protocol: str) -> Tool:
    return Tool(protocol, "VerifiableConsumer",
                f"--bootstrap-server {c.servers} --topic {topic} --group-id {protocol}"
                f" --group-protocol {protocol} --verbose")


def inject(c: KafkaCluster, fault: str, rng: random.Random) -> None:
    coordinator = int(c.cluster[1].status("__consumer_offsets")[0]["leader"])
    node = c.cluster[rng.choice((coordinator, *NODES))]
    print(fault, node.number, flush=True)
    if fault.endswith("gateway"):
        old = c.gateways[node.number]
        (old.kill if fault == "kill gateway" else old.stop)()
        c.gateways[node.number] = Kafka(mount=node.mnt, listen=old.address)
    elif fault == "reload broker":
        node.reload()
    elif fault == "kill broker":
        os.kill(node.pid, signal.SIGKILL)
    else:
        node.restart(kills=fault == "kill supervisor")


def stored(c: KafkaCluster, topic: str) -> Records:
    lines = c.cluster[1].read(f"topics/{topic}/all.json").splitlines()
    return {(r["partition"], r["offset"], r["value"]) for r in map(json.loads, lines)}


def check_same(wanted: Records, got: Records, what: str) -> None:
    assert_eq([], sorted(wanted - got)[:10], f"records that {what} lacks")
    assert_eq([], sorted(got - wanted)[:10], f"unexpected records in {what}")


def check_consumer(consumer: Tool, wanted: Records) -> None:
    consumer.wait_for(lambda: len(consumer.records("record_data")) >= len(wanted),
                      f"{consumer.path} has all records")
    consumer.stop()
    check_same(wanted, consumer.records("record_data"), consumer.path)
    committed: dict[int, int] = collections.defaultdict(int)
    for event in consumer.read("record_data", "offsets_committed"):
        if event["name"] == "record_data":
            assert event["offset"] >= committed[event["partition"]], (event, committed)
        elif event["success"]:
            committed.update((o["partition"], o["offset"]) for o in event["offsets"])
    assert_eq(PARTITION_CNT, len(committed), "partitions with commits")


def run_tools(c: KafkaCluster, stack: contextlib.ExitStack) -> None:
    with open(CASE_DIR + "/producer.properties", "w", encoding="utf-8") as f:
        f.write("enable.idempotence=true\nretries=2147483647\n")
    producer = stack.enter_context(Tool(
        "producer", "VerifiableProducer",
        f"--bootstrap-server {c.servers} --topic in --throughput 200 --repeating-keys 30"
        " --command-config producer.properties"))
    copier = Copier(c, stack)
    consumers = [stack.enter_context(start_consumer(c, "in", "classic")),
                 stack.enter_context(start_consumer(c, "out", "consumer"))]

    def wait_for_progress() -> None:
        commit_cnts = [len(consumer.read("offsets_committed")) for consumer in consumers]
        before = len(producer.read("producer_send_success"))
        producer.wait_for(lambda: len(producer.read("producer_send_success")) > before,
                          "the producer continues")
        for consumer, count in zip(consumers, commit_cnts, strict=True):
            copier.run_until(lambda t=consumer, n=count: len(t.read("offsets_committed")) > n,
                             f"{consumer.path} commits")
        for name in ("in", "out", "__consumer_offsets"):
            c.cluster.wait_in_sync(name)
        copier.wait_for_more()  # so that the next fault probably hits an open transaction

    rng = random.Random(SEED)
    faults = [FAULTS[i % len(FAULTS)] for i in range(FAULT_CNT)]
    rng.shuffle(faults)
    wait_for_progress()
    for fault in faults:
        if fault == "kill copier":
            print(fault, flush=True)
            copier.tool.process.kill()
            copier.start()
        else:
            inject(c, fault, rng)
        wait_for_progress()

    producer.stop()
    # The shutdown rejects the record that the tool is about to send.
    assert_eq([], [e for e in producer.read("producer_send_error")
                   if "after producer has been closed" not in e["message"]
                   and "closed while send in progress" not in e["message"]])
    acknowledged = producer.records("producer_send_success")
    print(len(acknowledged), "records,", copier.run_cnt, "runs of the copier")
    check_same(acknowledged, stored(c, "in"), "in")
    copier.run_until(lambda: len(stored(c, "out")) >= len(acknowledged), "everything is copied")
    copier.tool.stop()
    # The copier keeps the partitions, and neither commits nor aborts take up offsets.
    check_same(acknowledged, stored(c, "out"), "out")
    for consumer in consumers:
        check_consumer(consumer, acknowledged)


print("seed", SEED)
allow_log(".")
with Cluster() as three, contextlib.ExitStack() as tools:
    kafka = KafkaCluster(three, {n: Kafka(mount=three[n].mnt, listen=f"127.0.0.1:{port}")
                                 for n, port in zip(NODES, free_ports(3))})
    kafka.create("in", PARTITION_CNT)
    kafka.create("out", PARTITION_CNT)
    run_tools(kafka, tools)
    for gateway in kafka.gateways.values():
        gateway.stop()
