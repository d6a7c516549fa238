#!/usr/bin/env python3
# flags: timeout=300 long=java-clients
# Runs the Java client on a cluster in which each broker has its own `topicfs kafka`. Checks
# transactions that span all brokers, and the description of the cluster in Kafka's tools.
from three import *
from clients import *

TOOLS = "org.apache.kafka.tools."
JARS = os.environ["SOURCE"] + "/build/kafka-java/*"
RECORDS = 20000


def java(name, *argv):
    """Runs a Kafka tool until it exits, and returns its stdout."""
    return run("java", "-cp", JARS, TOOLS + name, *argv, cwd=CASE_DIR, limit_s=120).decode()


with Cluster() as cluster, contextlib.ExitStack() as stack:
    kafka = {node: stack.enter_context(Kafka(mount=cluster[node].path(""))) for node in NODES}
    servers = ",".join(k.address for k in kafka.values())
    os.mkdir(cluster[1].path("topics/whole"))
    cluster[1].append("topics/whole/config", b"num.partitions=3\n")
    cluster.wait_in_sync("whole")
    wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == 3
                           for node in cluster), 30, "the servers know each other")
    listed = java("ClusterTool", "list-endpoints", "--bootstrap-server", servers)
    assert_eq([[str(n), "127.0.0.1", str(kafka[n].port)] for n in NODES],
              sorted(line.split()[:3] for line in listed.splitlines()[1:] if line))
    java("ProducerPerformance", "--topic", "whole", "--num-records", str(RECORDS),
         "--record-size", "10", "--throughput", "-1", "--transactional-id", "p",
         "--transaction-duration-ms", "50", "--producer-props", "bootstrap.servers=" + servers)
    assert_eq(RECORDS, sum(cluster[2].read(f"topics/whole/{p}").count(b"\n") for p in range(3)))
    got = java("consumer.ConsoleConsumer", "--bootstrap-server", servers, "--topic", "whole",
               "--from-beginning", "--max-messages", str(RECORDS), "--isolation-level",
               "read_committed")
    assert_eq(RECORDS, len(got.splitlines()))
