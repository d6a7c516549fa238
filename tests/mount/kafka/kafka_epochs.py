#!/usr/bin/env python3
# flags: slow timeout=120
# After a leader change, consumers ask where the previous epoch ends, to verify that the log still
# has the records that they received. An idempotent producer continues when the first leader
# returns, and a retry at another gateway is stored once. Tools see all gateways.
import logging

from three import *
from clients import *

import confluent_kafka
from kafka import KafkaAdminClient, KafkaConsumer

FENCED, UNKNOWN = 74, 75


def ends(kafka, epoch, current=-1):
    """Asks where an epoch ends. Returns (error, epoch, offset)."""
    body = struct.pack(">i", 1) + short(b"t") + struct.pack(">iiii", 1, 0, current, epoch)
    error, _, found, offset = struct.unpack(">hiiq", kafka.ask(23, 2, body)[-18:])
    return error, found, offset


def fetch_error(kafka, current, offset=11):
    """Returns the error code of a Fetch with this current leader epoch."""
    body = struct.pack(">iiiibiii", -1, 10000, 1, 1 << 20, 0, 0, -1, 1) + short(b"t") + \
        struct.pack(">iiiqqii", 1, 0, current, offset, -1, 1 << 20, 0)
    return struct.unpack_from(">h", kafka.ask(1, 9, body), 25)[0]


def leader(node):
    part = node.status("t")[0]
    return int(part["leader"]), int(part["epoch"])


def send(producer, value, cnt):
    """Sends each record separately."""
    for _ in range(cnt):
        producer.produce("t", value=value, on_delivery=lambda error, _: assert_eq(None, error))
        assert_eq(0, producer.flush(30))


class Told(logging.Handler):
    """Captures from kafka-python's log the epochs that it asks about."""

    def __init__(self):
        super().__init__(logging.DEBUG)
        self.epochs = 0

    def emit(self, record):
        self.epochs += "Sending OffsetForLeaderEpochRequest" in record.getMessage()


def has_asked():
    """The consumer asks before a fetch, once it knows the new leader. Records that arrive in the
    meantime are collected too."""
    got.extend(record.value for batch in consumer.poll(100).values() for record in batch)
    return told.epochs


with Cluster() as cluster, contextlib.ExitStack() as stack:
    kafka = {node: stack.enter_context(Kafka(mount=cluster[node].path(""))) for node in NODES}
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == 3
                           for node in cluster), 30, "the servers know each other")
    with contextlib.closing(KafkaAdminClient(bootstrap_servers=kafka[1].address)) as admin:
        brokers = admin.describe_cluster()["brokers"]
    assert_eq({(n, kafka[n].port) for n in NODES}, {(b["broker_id"], b["port"]) for b in brokers})
    told = Told()
    logging.getLogger("kafka.consumer.fetcher").addHandler(told)
    logging.getLogger("kafka.consumer.fetcher").setLevel(logging.DEBUG)
    consumer = KafkaConsumer("t", bootstrap_servers=kafka[2].address, auto_offset_reset="earliest",
                             group_id=None, metadata_max_age_ms=500)
    producer = confluent_kafka.Producer({
        "bootstrap.servers": ",".join(k.address for k in kafka.values()),
        "enable.idempotence": True, "topic.metadata.refresh.interval.ms": 500})
    first, epoch = leader(cluster[1])
    rest = [n for n in NODES if n != first]
    send(producer, b"one", 10)
    got = [next(consumer).value for _ in range(10)]
    assert_eq([[(0, 10)]] * 3, [kafka[n].produce(b"t", numbered(0)) for n in NODES])
    cluster[first].kill()
    wait_until(lambda: leader(cluster[rest[0]])[1] > epoch, 30, "another one leads")
    later = leader(cluster[rest[0]])[1]
    for n in rest:
        assert_eq([(0, 10)], kafka[n].produce(b"t", numbered(0)))
        assert_eq((0, epoch, 11), ends(kafka[n], epoch))
        # An outdated client is fenced even before the new leader has any record of its own.
        assert_eq([FENCED, 0], [fetch_error(kafka[n], e, 0) for e in (epoch, later)])
    # Wait before producing, because the new leader's records would give the same information.
    wait_until(has_asked, 30, "the consumer asks where the records of the first one end")
    send(producer, b"two", 5)
    while len(got) < 16:
        got.append(next(consumer).value)
    assert_eq([b"one"] * 10 + [b"0"] + [b"two"] * 5, got)
    assert_eq((0, epoch, 11), ends(kafka[rest[1]], epoch))
    assert_eq((0, later, 16), ends(kafka[rest[1]], later, later))
    assert_eq((0, -1, -1), ends(kafka[rest[1]], later + 1))
    assert_eq([FENCED, UNKNOWN], [ends(kafka[rest[1]], epoch, later + n)[0] for n in (-1, 1)])
    assert_eq([FENCED, 0, 0], [fetch_error(kafka[rest[1]], e) for e in (epoch, later, -1)])
    consumer.close()

    cluster[first].start()
    cluster[first].wait_ready()
    cluster.wait_in_sync("t")
    cluster[first].append("cluster/control", b"elect t\n")
    wait_until(lambda: leader(cluster[first])[0] == first, 30, "the first one leads again")
    # The producer learns of the change a little later.
    wait_until(lambda: producer.list_topics("t", 10).topics["t"].partitions[0].leader == first, 30)
    send(producer, b"three", 5)
    assert_eq(b"one\n" * 10 + b"0\n" + b"two\n" * 5 + b"three\n" * 5,
              cluster[first].read("topics/t/0"))
