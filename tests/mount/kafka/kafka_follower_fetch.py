#!/usr/bin/env python3
# A consumer with client.rack reads from the in-sync replica in its rack (KIP-392). Every broker
# and mount rejects an offset past the end, once the leader has confirmed that end.
from three import *
from clients import *
from kafka_wire import Connection, Fetcher

import confluent_kafka

OUT_OF_RANGE = 1


def records_out(node):
    found = re.search(rb'\ntopicfs_topic_records_out_total{topic="t"} (\d+)', node.read("metrics"))
    return int(found[1]) if found else 0


def receives(value):
    message = consumer.poll(0.2)
    return message and not message.error() and message.value() == value


cluster = Cluster()
for node in cluster:
    node.argv += ["--rack", f"rack{node.number}"]
with cluster, contextlib.ExitStack() as stack:
    gateways = {node.number: stack.enter_context(Kafka(mount=node.mnt)) for node in cluster}
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    leader = int(cluster[1].status("t")[0]["leader"])
    near = leader % 3 + 1
    wait_until(lambda: all(n.read("cluster/brokers").count(b" kafka=") == 3 for n in cluster))
    cluster[leader].append("topics/t/0", b"one\n")

    def ask(number, rack, offset=0):
        got = Fetcher(Connection(gateways[number].port), rack).fetch({(b"t", 0): offset})[b"t", 0]
        return got.error, got.preferred, got.values

    consumer = confluent_kafka.Consumer({"bootstrap.servers": gateways[leader].address,
                                         "group.id": "g", "enable.auto.commit": False,
                                         "client.rack": f"rack{near}"})
    consumer.assign([confluent_kafka.TopicPartition("t", 0, 0)])
    wait_until(lambda: receives(b"one"), 20, "the consumer reads")
    consumer.close()
    assert_eq(0, records_out(cluster[leader]), "records that the leader has served")
    assert records_out(cluster[near])

    assert_eq((0, near, []), ask(leader, b"rack%d" % near))
    assert_eq((0, -1, [b"one"]), ask(near, b"rack%d" % near))
    for rack in (b"rack%d" % leader, b"elsewhere", b""):
        assert_eq((0, -1, [b"one"]), ask(leader, rack), f"rack {rack!r}")
    with Mount("m", [cluster[1].port]) as mount, Kafka(mount=mount.mnt) as gateways["m"]:
        for name in gateways:
            assert_eq((0, -1, []), ask(name, b"", 1), f"the end on {name}")
            assert_eq((OUT_OF_RANGE, -1, []), ask(name, b"", 2), f"past the end on {name}")
    gateways[near].stop()
    wait_until(lambda: ask(leader, b"rack%d" % near) == (0, -1, [b"one"]), 10,
               "a replica without a gateway is not preferred")
