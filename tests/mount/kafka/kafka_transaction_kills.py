#!/usr/bin/env python3
# flags: timeout=900 long=java-clients
# librdkafka and the Java client run transactions while brokers and gateways are killed. Every
# commit that succeeded is there whole and once, no aborted record is visible, and no producer gets
# a fatal error. TOPICFS_FAULTS sets the number of kills, TOPICFS_SEED their order.
import collections
import concurrent.futures
import json
import os
import random
import signal
import subprocess
from collections.abc import Callable

from clients import Kafka
from t import CASE_DIR, allow_log, assert_eq, wait_until
from three import NODES, Cluster, free_ports

import confluent_kafka

KILLS = int(os.environ.get("TOPICFS_FAULTS", "12"))
SEED = int(os.environ.get("TOPICFS_SEED", "1"))
SOURCE = os.environ["SOURCE"]
STOP = CASE_DIR + "/stop"
# "offsets" starts each transaction with AddOffsetsToTxn, whose errors librdkafka treats specially.
NAMES = ("records", "offsets", "java")


def retry(call: Callable[[float], object]) -> None:
    while True:
        try:
            call(60)
            return
        except confluent_kafka.KafkaException as e:
            if not e.args[0].retriable():
                raise


def run_librdkafka(name: str, servers: str) -> None:
    settings = {"bootstrap.servers": servers, "log_level": 0}
    p = confluent_kafka.Producer({**settings, "transactional.id": name, "batch.num.messages": 1})
    consumer = confluent_kafka.Consumer({**settings, "group.id": name})
    offsets = [confluent_kafka.TopicPartition("out", 0, 0)]
    metadata = consumer.consumer_group_metadata()
    retry(p.init_transactions)
    with open(f"{CASE_DIR}/{name}", "w", encoding="utf-8", buffering=1) as report:
        number = 0
        while not os.path.exists(STOP):
            try:
                p.begin_transaction()
                if name == "offsets":
                    retry(lambda limit: p.send_offsets_to_transaction(offsets, metadata, limit))
                for i in range(9):
                    p.produce("out", f"{name} {number} {i}", partition=i % 3)
                retry(p.commit_transaction)
                print(number, "committed", file=report)
            except confluent_kafka.KafkaException as e:
                print(name, number, e, flush=True)
                retry(p.abort_transaction)
                print(number, "aborted", file=report)
            number += 1
    consumer.close()


def run_java(servers: str) -> None:
    with open(CASE_DIR + "/java", "wb") as report:
        program = SOURCE + "/tests/mount/kafka/kafka_transaction_kills.java"
        argv = ["java", "-cp", SOURCE + "/build/kafka-java/*", program, servers, STOP]
        subprocess.run(argv, stdout=report, check=True, timeout=800)


def outcomes(name: str) -> list[list[str]]:
    if not os.path.exists(f"{CASE_DIR}/{name}"):
        return []
    with open(f"{CASE_DIR}/{name}", encoding="utf-8") as report:
        return [line.split() for line in report if line.endswith("\n")]


def commits(name: str) -> int:
    return sum(outcome == "committed" for _, outcome in outcomes(name))


def wait_for_progress(workers: list[concurrent.futures.Future[None]]) -> None:
    before = {name: commits(name) for name in NAMES}
    wait_until(
        lambda: any(w.done() for w in workers) or all(commits(n) > before[n] + 2 for n in NAMES),
        180,
        "every producer commits again",
    )
    for worker in workers:
        if worker.done():
            worker.result()


def kill_one(cluster: Cluster, gateways: dict[int, Kafka], rng: random.Random) -> None:
    coordinator = int(cluster[1].status("__consumer_offsets")[0]["leader"])
    node = cluster[rng.choice((coordinator, *NODES))]
    what = rng.choice(("gateway", "broker", "broker and supervisor"))
    print("kill", what, node.number, flush=True)
    if what == "gateway":
        gateways[node.number].kill()
        gateways[node.number] = Kafka(mount=node.mnt, listen=gateways[node.number].address)
    elif what == "broker":
        os.kill(node.pid, signal.SIGKILL)
    else:
        node.kill()
        node.start()
        node.wait_ready()


def check(cluster: Cluster) -> None:
    lines = cluster[1].read("topics/out/all").decode().splitlines()
    stored = collections.Counter(lines)
    wanted: collections.Counter[str] = collections.Counter()
    for name in NAMES:
        print(name, collections.Counter(outcome for _, outcome in outcomes(name)))
        for number, outcome in outcomes(name):
            if outcome == "committed":
                wanted.update(f"{name} {number} {i}" for i in range(9))
    assert_eq([], list(wanted - stored), "lost records")
    assert_eq([], list(stored - wanted), "aborted or duplicated records")
    epoch = json.loads(cluster[1].read("transactions/java/state"))["epoch"]
    assert epoch > commits("java") // 2, "the Java client does not use transaction.version 2"


print("seed", SEED)
allow_log(".")
with Cluster() as three, concurrent.futures.ThreadPoolExecutor() as pool:
    os.mkdir(three[1].path("topics/out"))
    three[1].append("topics/out/config", b"num.partitions=3\n")
    three.wait_in_sync("out")
    kafka = {
        n: Kafka(mount=three[n].mnt, listen=f"127.0.0.1:{port}")
        for n, port in zip(NODES, free_ports(3))
    }
    addresses = ",".join(k.address for k in kafka.values())
    running = [pool.submit(run_librdkafka, name, addresses) for name in NAMES[:2]]
    running.append(pool.submit(run_java, addresses))
    try:
        choices = random.Random(SEED)
        wait_for_progress(running)
        for _ in range(KILLS):
            kill_one(three, kafka, choices)
            wait_for_progress(running)
            three.wait_in_sync("out")
            three.wait_in_sync("__consumer_offsets")
    finally:
        open(STOP, "wb").close()
    for future in running:
        future.result()
    check(three)
    for gateway in kafka.values():
        gateway.stop()
