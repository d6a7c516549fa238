#!/usr/bin/env python3
# Brokers of release a5058bed are upgraded together with their gateways, one at a time, as a package
# or a container image does it. Groups of both protocols keep consuming and committing after each
# step, also in transactions, whether their coordinator and their gateway are old or new.
import contextlib
import os

import clients  # noqa: F401
from t import TOPICFS, allow_log, wait_until
from three import Cluster, free_ports, release

import confluent_kafka


class Member:
    def __init__(self, name: str, protocol: str) -> None:
        classic = {"heartbeat.interval.ms": 300} if protocol == "classic" else {}
        self.name, self.values = name, set()
        self.consumer = confluent_kafka.Consumer({
            **common, **classic, "group.id": name, "group.protocol": protocol,
            "auto.offset.reset": "earliest", "enable.auto.commit": False})
        self.consumer.subscribe(["t"])

    def has_committed(self, end: int) -> bool:
        for message in self.consumer.consume(10, 0.05):
            assert not message.error() or not message.error().fatal(), message.error()
            if not message.error():
                self.values.add(int(message.value()))
        if self.values != set(range(end)) or not self.consumer.assignment():
            return False
        with contextlib.suppress(confluent_kafka.KafkaException):
            return not self.consumer.commit(offsets=at(end), asynchronous=False)[0].error
        return False

    def has_sent_offsets(self, end: int) -> bool:
        self.consumer.poll(0.05)
        producer.begin_transaction()
        try:
            producer.send_offsets_to_transaction(at(end), self.consumer.consumer_group_metadata(),
                                                 60)
        except confluent_kafka.KafkaException as e:
            assert e.args[0].txn_requires_abort(), e
            producer.abort_transaction(60)
            return False
        producer.commit_transaction(60)
        return True


def at(offset: int) -> list:
    return [confluent_kafka.TopicPartition("t", 0, offset)]


def check_progress(step: int) -> None:
    cluster.wait_in_sync("__consumer_offsets")
    wait_until(lambda: len({p["leader"] for p in one.status("__consumer_offsets")}) == 3, 60)
    one.append("topics/t/0", b"%d\n" % step)
    for m in members:
        wait_until(lambda m=m: m.has_committed(step + 1), 90, f"{m.name} commits in step {step}")
        wait_until(lambda m=m: m.has_sent_offsets(step + 1), 90, f"{m.name} sends in step {step}")


allow_log("is down|ending the session")
cluster = Cluster("--set", "offsets.topic.num.partitions=6")
one = cluster[1]
addresses = [f"127.0.0.1:{port}" for port in free_ports(3)]
common = {"bootstrap.servers": ",".join(addresses), "reconnect.backoff.max.ms": 300, "log_level": 0}
for node, address in zip(cluster, addresses, strict=True):
    node.argv[0] = release("a5058bed")
    node.argv += ["--kafka", address]
with cluster:
    os.mkdir(one.path("topics/t"))
    os.mkdir(one.path("groups/first"))
    one.append("cluster/control", b"spread\n")
    members = [Member(f"{protocol}{i}", protocol)
               for protocol in ("classic", "consumer") for i in range(6)]
    producer = confluent_kafka.Producer({**common, "transactional.id": "p"})
    producer.init_transactions(60)
    check_progress(0)
    for node in cluster:
        node.argv[0] = TOPICFS
        node.restart()
        check_progress(node.number)
    for member in members:
        member.consumer.close()
