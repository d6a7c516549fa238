#!/usr/bin/env python3
# A Kafka client reads the commits and deletions in __consumer_offsets in Kafka's format, also from
# a broker that is not the coordinator. It always receives a record with the last offset.
from three import *
from clients import *
from kafka_group_client import GroupClient, subscription
from kafka_wire import Transactional, fetch_body, fetched, pack

import confluent_kafka

OFFSETS = "__consumer_offsets"
ESCAPED = "team/billing"


def key(group_id, topic_name, partition=0):
    names = short(group_id.encode()) + short(topic_name.encode())
    return pack("h", 1) + names + pack("i", partition)


def value(offset, epoch=-1, metadata=b""):
    """Without the commit time."""
    return pack("hqi", 3, offset, epoch) + short(metadata)


def end_offset():
    cluster.converge(OFFSETS)
    return int(node.status(OFFSETS)[0]["end"])


class Monitor:
    def __init__(self):
        self.position, self.offsets, self.deleted = 0, {}, []

    def take(self, offset, k, v):
        assert offset >= self.position
        self.position = offset + 1
        if v is not None:
            assert began_ms <= int.from_bytes(v[-8:], "big") <= time.time() * 1000, (k, v)
            self.offsets[k] = v[:-8]
        elif k[:2] == pack("h", 2):
            self.deleted.append(k[4:].decode())
        else:
            assert_eq(pack("h", 1), k[:2])
            self.offsets.pop(k, None)

    def catch_up(self):
        end = end_offset()
        while self.position < end:
            for b in fetched(client.ask(1, 4, fetch_body(OFFSETS.encode(), self.position))):
                assert b.validate_crc() and not b.is_control_batch
                for record in b:
                    self.take(record.offset, record.key, record.value)
        return self.offsets


def read_in_small_fetches():
    monitor, end = Monitor(), end_offset()
    consumer = confluent_kafka.Consumer({
        "bootstrap.servers": kafka.address, "group.id": "monitor", "enable.auto.commit": False,
        "max.partition.fetch.bytes": 1, "fetch.wait.max.ms": 10})
    consumer.assign([confluent_kafka.TopicPartition(OFFSETS, 0, 0)])
    while monitor.position < end:
        message = consumer.poll(30)
        assert not message.error(), message.error()
        monitor.take(message.offset(), message.key(), message.value())
    consumer.close()
    return monitor.offsets


began_ms = time.time() * 1000
with Cluster("--set", "offsets.topic.num.partitions=1") as cluster:
    for topic_name in (b"t", b"u"):
        cluster[1].append("cluster/control", b"create %s num.partitions=100\n" % topic_name)
    os.mkdir(cluster[1].path("groups/files"))
    cluster.wait_in_sync(OFFSETS)
    node = next(n for n in cluster if str(n.number) != n.status(OFFSETS)[0]["leader"])
    with Kafka(mount=node.mnt) as kafka:
        client, running = GroupClient(kafka.port), Monitor()
        node.append("groups/files/commit", b"t 0 0\n")
        assert_eq([0, 0], client.commit("g", "t", (0, 7, 3, "note"), (1, -5, -1, "")))
        for group_id in (ESCAPED, ""):
            assert_eq([0], client.commit(group_id, "t", (0, 8, -1, "")))
        assert_eq([0] * 100, client.commit("g", "u", *((p, 0, -1, "x" * 4000) for p in range(100))))
        producer = Transactional(client, b"p")
        assert_eq([0], client.commit_in(producer, "in/transaction", "t", (0, 9, -1, "")))
        client.lead("idle", subscription(["t"]), b"")
        expected = {key("files", "t"): value(0), key("g", "t"): value(7, 3, b"note"),
                    key("g", "t", 1): value(-5), key(ESCAPED, "t"): value(8),
                    key("", "t"): value(8)}
        large = {key("g", "u", p): value(0, -1, b"x" * 4000) for p in range(100)}
        assert_eq(expected, {k: v for k, v in running.catch_up().items() if large.get(k) != v})
        assert_eq(expected | large, running.offsets)

        assert_eq(0, producer.commit())
        assert_eq([0], client.delete_offsets("g", "t", 1))
        client.call("DeleteGroups", 2, GroupsNames=[ESCAPED])
        client.call("DeleteTopics", 4, TopicNames=["u"], TimeoutMs=30000)
        expected[key("in/transaction", "t")] = value(9)
        del expected[key("g", "t", 1)], expected[key(ESCAPED, "t")]
        wait_until(lambda: running.catch_up() == expected)
        assert_eq([ESCAPED], running.deleted)
        assert_eq(expected, Monitor().catch_up())
        assert_eq(expected, read_in_small_fetches())
        assert value(7, 3, b"note") not in node.read(f"topics/{OFFSETS}/0")

        # Burrow 1.2 asks for end offsets with ListOffsets 0. Partition 100 does not exist.
        node.append("topics/t/1", b"one\n")
        head = pack("i", 1) + short(b"t") + pack("i", 2)
        assert_eq(head + pack("ihiqihi", 1, 0, 1, 1, 100, 3, 0),
                  kafka.ask(2, 0, pack("i", -1) + head + pack("iqiiqi", 1, -1, 1, 100, -1, 1)))
