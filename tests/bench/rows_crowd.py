"""Thousands of franz-go producers on one broker with few descriptors, next to Apache Kafka."""
import resource

from rows_kafka import Kafka, Topicfs, built_client
from sides import Failed

PRODUCERS = 4000  # crowdSize in kafka_client/crowd.go
DESCRIPTORS = 20000


def rows(bench, preexec, Row, Metric):
    def limited():
        preexec()
        resource.setrlimit(resource.RLIMIT_NOFILE, (DESCRIPTORS, DESCRIPTORS))

    def run(kind):
        if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < DESCRIPTORS:
            raise Failed(f"the hard limit on open files is below {DESCRIPTORS}")
        client = built_client(bench)
        with kind(bench, limited, 1) as server:
            return server.franz_go(client, 1, ["crowd"])

    arms = {"topicfs": lambda: run(Topicfs), "Kafka": lambda: run(Kafka)}
    return [Row("kafka-crowd", "kafka", arms, [
        Metric(f"producers served with {DESCRIPTORS:,} descriptors", "crowd_served", "",
               under="Kafka", floor=PRODUCERS),
        Metric("  time to connect them", "crowd_connect", "ns", under="Kafka"),
        Metric("  produce p99", "crowd_p99", "ns", under="Kafka"),
        Metric("  server CPU per record", "crowd_cpu", "ns", under="Kafka")], rounds=1)]
