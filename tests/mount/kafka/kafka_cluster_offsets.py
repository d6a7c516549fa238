#!/usr/bin/env python3
# flags: timeout=120
# The group coordinator crashes, and at first its successor knows none of the Kafka members. The
# next transaction still commits a member's offsets.
from three import *
from clients import *

import confluent_kafka


def coordinator(node):
    """Returns the coordinator's node ID, or None."""
    found = re.search(rb"topic=__consumer_offsets partition=0 leader=([1-9])",
                      node.read("cluster/partitions"))
    return found and int(found[1])


with Cluster() as cluster, contextlib.ExitStack() as stack:
    os.mkdir(cluster[1].path("topics/in"))
    cluster[1].append("topics/in/0", b"one\n")
    os.mkdir(cluster[1].path("groups/g"))
    cluster.wait_in_sync("in")
    cluster.wait_in_sync("__consumer_offsets")
    owner = coordinator(cluster[1])
    node, other = (n for n in cluster if n.number != owner)
    kafka = stack.enter_context(Kafka(mount=node.path("")))
    c = confluent_kafka.Consumer({"bootstrap.servers": kafka.address, "group.id": "g",
                                  "auto.offset.reset": "earliest", "enable.auto.commit": False})
    c.subscribe(["in"])
    wait_until(lambda: (m := c.poll(1)) and not m.error(), 30, "a record comes")
    p = confluent_kafka.Producer({"bootstrap.servers": kafka.address, "transactional.id": "p"})
    p.init_transactions(30)
    cluster[owner].kill()
    wait_until(lambda: coordinator(other) not in (None, owner), 20, "another one coordinates")
    p.begin_transaction()
    p.send_offsets_to_transaction([confluent_kafka.TopicPartition("in", 0, 1)],
                                  c.consumer_group_metadata(), 30)
    p.commit_transaction(30)
    c.close()
    assert_eq(b"1", other.read("groups/g/offsets/in/0").split()[0])
