#!/usr/bin/env python3
# flags: slow
# A partition's leader is cut off from the other brokers, and its Kafka gateway stays reachable. A
# consumer that only ever talked to that gateway moves to the new leader.
from links import *
from clients import *

import confluent_kafka


def receives(value):
    message = consumer.poll(0.2)
    return message and not message.error() and message.value() == value


enter_network()
cluster = Cluster("--set", "broker.session.timeout.ms=1500")
links = Links(cluster)
with cluster, contextlib.ExitStack() as stack:
    gateways = {node.number: stack.enter_context(Kafka(mount=node.mnt)) for node in cluster}
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    leader = int(cluster[1].status("t")[0]["leader"])
    others = [number for number in NODES if number != leader]
    wait_until(lambda: cluster[leader].read("cluster/brokers").count(b" kafka=") == 3)
    cluster[leader].append("topics/t/0", b"before\n")
    consumer = confluent_kafka.Consumer({"bootstrap.servers": gateways[leader].address,
                                         "group.id": "g", "enable.auto.commit": False})
    consumer.assign([confluent_kafka.TopicPartition("t", 0, 0)])
    wait_until(lambda: receives(b"before"), 20, "the consumer reads")

    links.cut(*(way for n in others for way in ((leader, n), (n, leader))), clients=True)
    cluster[others[0]].append("topics/t/0", b"after\n")
    wait_until(lambda: receives(b"after"), 30, "the consumer follows the new leader")
    assert_eq(NOT_LEADER, gateways[leader].latest(b"t")[0])
    links.heal()
    consumer.close()
