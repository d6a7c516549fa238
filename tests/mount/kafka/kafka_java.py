#!/usr/bin/env python3
# flags: timeout=900 long=java-clients
# Kafka's command-line tools, and therefore its Java client, work unchanged: idempotent producers,
# groups, every compression type, and admin requests.
from t import *
from clients import *

TOOLS = "org.apache.kafka.tools."
JARS = os.environ["SOURCE"] + "/build/kafka-java/*"


def java(name, *argv, stdin=b"", status=0):
    """Runs a Kafka tool until it exits, and returns its stdout."""
    return run("java", "-cp", JARS, TOOLS + name, *argv, stdin=stdin, status=status, cwd=CASE_DIR,
               limit_s=120).decode()


def tool(kafka, name, *argv, **how):
    return java(name, "--bootstrap-server", kafka.address, *argv, **how)


with Broker(), Kafka() as kafka:
    tool(kafka, "TopicCommand", "--create", "--topic", "t", "--partitions", "3", "--config",
         "max.message.bytes=5000")
    assert b"num.partitions=3\n" in read("t/config") and b"max.message.bytes=5000\n" in \
        read("t/config")
    kinds = ("none", "gzip", "snappy", "lz4", "zstd")
    for kind in kinds:
        tool(kafka, "ConsoleProducer", "--topic", "t", "--compression-codec", kind,
             "--producer-property", "batch.size=65536", "--property", "parse.key=true",
             "--property", "key.separator=:",
             stdin=b"".join(b"%d:%s %d\n" % (i, kind.encode(), i) for i in range(1000)))
    want = sorted(f"{kind} {i}" for kind in kinds for i in range(1000))
    assert_eq(want, sorted(read("t/all").decode().splitlines()))
    got = tool(kafka, "consumer.ConsoleConsumer", "--topic", "t", "--group", "g",
               "--from-beginning", "--max-messages", "5000")
    assert_eq(want, sorted(got.splitlines()))
    assert_eq(5000, sum(committed("g", "t", p) for p in range(3)))

    make_topic("whole")
    java("ProducerPerformance", "--topic", "whole", "--num-records", "5000", "--record-size", "10",
         "--throughput", "-1", "--transactional-id", "p", "--transaction-duration-ms", "50",
         "--producer-props", "bootstrap.servers=" + kafka.address)
    assert_eq(5000, read("whole/0").count(b"\n"))
    assert_eq("none", json.loads(read("../transactions/p/state"))["state"])

    # The newer group protocol, in which the broker computes the assignment.
    got = tool(kafka, "consumer.ConsoleConsumer", "--topic", "t", "--group", "newer",
               "--from-beginning", "--max-messages", "5000", "--command-property",
               "group.protocol=consumer")
    assert_eq(want, sorted(got.splitlines()))
    assert_eq(5000, sum(committed("newer", "t", p) for p in range(3)))

    listed = tool(kafka, "consumer.group.ConsumerGroupCommand", "--describe", "--group", "g")
    rows = [line.split() for line in listed.splitlines() if line.startswith("g ")]
    assert_eq([("t", "0", "0"), ("t", "1", "0"), ("t", "2", "0")],
              sorted((row[1], row[2], row[5]) for row in rows))
    tool(kafka, "consumer.group.ConsumerGroupCommand", "--group", "g", "--topic", "t",
         "--reset-offsets", "--to-earliest", "--execute")
    assert_eq([0, 0, 0], [committed("g", "t", p) for p in range(3)])
    assert "t" in tool(kafka, "TopicCommand", "--list").split()
    assert_eq(4, len(tool(kafka, "TopicCommand", "--describe", "--topic", "t").splitlines()))
    tool(kafka, "TopicCommand", "--alter", "--topic", "t", "--partitions", "5")
    assert_eq(5, len(read("t/status").splitlines()))
    tool(kafka, "TopicCommand", "--delete", "--topic", "t")
    assert not os.path.exists(topic("t"))
