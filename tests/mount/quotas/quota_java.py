#!/usr/bin/env python3
# flags: timeout=300 long=java-clients
# kafka-configs.sh sets, lists and removes quotas, and Kafka's Java producer reports its throttling.
from clients import Kafka
from java_apps import JAVA, SOURCE
from quotas import *


def tool(name, line):
    return run(*JAVA, "-cp", SOURCE + "/build/kafka-java/*", name, *line.split(),
               limit_s=120).decode()


def configs(line):
    return tool("org.apache.kafka.tools.ConfigCommand",
                f"--bootstrap-server {kafka.address} {line}")


with Broker(), Kafka() as kafka:
    make_topic("t")
    set_quotas("user=* partitions=7")
    configs("--alter --client perf --add-config producer_byte_rate=100000")
    configs("--alter --user-defaults --add-config consumer_byte_rate=2048")
    assert_eq("client-id=perf producer_byte_rate=100000\n"
              "user=* consumer_byte_rate=2048 partitions=7\n", text_of(MNT + "/cluster/quotas"))
    listed = configs("--describe --entity-type users --entity-default")
    assert_eq(True, "consumer_byte_rate=2048" in listed and "partitions=7" in listed, listed)
    report = tool("org.apache.kafka.tools.ProducerPerformance",
                  "--topic t --num-records 300 --record-size 1000 --throughput -1 --print-metrics "
                  f"--producer-props bootstrap.servers={kafka.address} client.id=perf")
    assert_eq(True, float(re.findall(r"produce-throttle-time-max\S*\s*: (\S+)", report)[0]) > 0)
    assert_eq(300, len(records("t/0@0...json")))
    configs("--alter --client perf --delete-config producer_byte_rate")
    assert_eq("user=* consumer_byte_rate=2048 partitions=7\n", text_of(MNT + "/cluster/quotas"))
