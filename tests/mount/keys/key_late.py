#!/usr/bin/env python3
# A Kafka transaction stages a key, release 0.4.0 turns key.index on, and the transaction commits
# after the upgrade. If the key is in the wrong partition, the record is kept and reads by key fail.
import shutil

from clients import *
from confluent_kafka import Producer
from sites import *
from three import release

OLD = release("47e0a9ce")

site = Site("s")
node = site[1]
node.install(OLD)
shutil.copy(OLD + "-kafka", node.argv[0] + "-kafka")
with site:
    producer = Producer({"bootstrap.servers": site.address, "transactional.id": "x",
                         "log_level": 0})
    for name in "right", "wrong":
        site.create(name, 2)
        producer.list_topics(name, 30)
    producer.init_transactions(30)
    producer.begin_transaction()
    for name, partition in ("right", 1), ("wrong", 0):
        producer.produce(name, b"1", b"anna", partition)
        assert_eq(0, producer.flush(30))
        node.append(f"topics/{name}/config", b"key.index=true\n")
    node.install(TOPICFS)
    node.reload()
    producer.commit_transaction(30)
    assert_errno("ENOTSUP", node.read, "topics/wrong/keys/anna/value")
    wait_until(lambda: b"key.index=false" in node.read("topics/wrong/config"), 30)
    assert b"belongs in another partition" in node.read("errors")
    assert_eq(b"1\n", node.read("topics/wrong/0"))
    assert_eq(b"1\n", node.read("topics/right/keys/anna/all"))
