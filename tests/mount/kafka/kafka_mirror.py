#!/usr/bin/env python3
# flags: timeout=1800 long=java-apps
# Kafka's MirrorMaker copies topics from topicfs to Apache Kafka and back, using the configuration
# in docs/guides/kafka-clients.md. Records, settings and committed offsets are preserved.
from t import *
from clients import *

import apache
import confluent_kafka

JARS = os.environ["SOURCE"] + "/build/kafka-java"
LIMIT_S = 500
# Topics that are mirrored back get a different name. The other settings shorten the waits.
FLOWS = """
{there}
topicfs->kafka.topics = orders, state
kafka->topicfs.enabled = true
kafka->topicfs.topics = orders, state
kafka->topicfs.replication.policy.class = org.apache.kafka.connect.mirror.DefaultReplicationPolicy
offset.lag.max = 0
refresh.topics.interval.seconds = 1
refresh.groups.interval.seconds = 1
sync.topic.configs.interval.seconds = 1
emit.checkpoints.interval.seconds = 1
sync.group.offsets.interval.seconds = 1
"""


def documented(there, here):
    """Returns the documented configuration for one direction."""
    with open(os.environ["SOURCE"] + "/docs/guides/kafka-clients.md", encoding="utf-8") as f:
        lines, = re.findall(r"```ini\n(clusters = .*?)```", f.read(), re.S)
    lines = re.sub(r"(?m)^(kafka.bootstrap.servers = ).*", r"\g<1>" + there, lines)
    return re.sub(r"(?m)^(topicfs.bootstrap.servers = ).*", r"\g<1>" + here, lines)


def all_of(address, name, partitions):
    """Returns the key, value, headers and timestamp of the topic's records, by partition.
    MirrorMaker may copy a record twice, and the test's records are all distinct."""
    consumer = confluent_kafka.Consumer({"bootstrap.servers": address, "group.id": "reader",
                                         "enable.partition.eof": True,
                                         "enable.auto.commit": False})
    consumer.assign([confluent_kafka.TopicPartition(name, p, 0) for p in range(partitions)])
    got, ends = {p: {} for p in range(partitions)}, 0
    while ends < partitions:
        m = consumer.poll(20)
        assert m is not None, "no record comes"
        if m.error():
            assert_eq(confluent_kafka.KafkaError._PARTITION_EOF, m.error().code())
            ends += 1
        else:
            got[m.partition()][repr((m.key(), m.value(), m.headers(), m.timestamp()))] = True
    consumer.close()
    return {p: list(records) for p, records in got.items()}


def produce(address):
    producer = confluent_kafka.Producer({"bootstrap.servers": address})
    for i in range(3000):
        producer.produce("orders", b"order %d \0\n" % i, b"%d" % (i % 100), i % 3,
                         headers=[("n", b"%d" % i)], timestamp=1700000000000 + i)
    for i in range(20):
        producer.produce("state", None if i % 5 == 0 else b"%d" % i, b"%d" % (i % 10),
                         timestamp=1700000000000 + i)
    assert_eq(0, producer.flush(20))


def commit(address, offset):
    """Commits the offset for all partitions of orders, in the group billing."""
    consumer = confluent_kafka.Consumer({"bootstrap.servers": address, "group.id": "billing"})
    consumer.commit(offsets=[confluent_kafka.TopicPartition("orders", p, offset)
                             for p in range(3)], asynchronous=False)
    consumer.close()


with Broker(), Kafka() as kafka:
    other, address = apache.start(CASE_DIR + "/apache", JARS, "-Xmx512m")
    make_topic("orders", 3, "retention.ms=-1")
    make_topic("state", 1, "cleanup.policy=compact", "segment.ms=3600000")
    produce(kafka.address)
    commit(kafka.address, 1000)
    with open(CASE_DIR + "/mirror.properties", "w", encoding="utf-8") as f:
        f.write(FLOWS.format(there=documented(address, kafka.address)))
    mirror = subprocess.Popen(["java", "-Xmx1g", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
                               "-cp", os.environ["SOURCE"] + "/build/kafka-connect/*",
                               "org.apache.kafka.connect.mirror.MirrorMaker",
                               CASE_DIR + "/mirror.properties"],
                              stdin=subprocess.DEVNULL, cwd=CASE_DIR)

    def wait_for(condition, what):
        def holds():
            assert_eq(None, mirror.poll(), "exit status of MirrorMaker")
            return condition()
        wait_until(holds, LIMIT_S, what)

    for name, partitions, cnt in ("orders", 3, 3000), ("state", 1, 20):
        want = all_of(kafka.address, name, partitions)
        assert_eq(cnt, sum(map(len, want.values())))
        back = "kafka." + name
        wait_for(lambda: os.path.exists(topic(back)) and
                 want == all_of(kafka.address, back, partitions), name + " is back")
        assert_eq(want, all_of(address, name, partitions))
    # The settings that Kafka also has survive the round trip.
    for name, setting in ("orders", b"retention.ms=-1\n"), ("state", b"cleanup.policy=compact\n"):
        assert setting in read(f"kafka.{name}/config"), read(f"kafka.{name}/config")
    wait_for(lambda: all((committed("billing", "kafka.orders", p) or 0) >= 1000 for p in range(3)),
             "the group's offsets are back")
    mirror.terminate()
    mirror.wait(60)
    other.terminate()
    other.wait(60)
