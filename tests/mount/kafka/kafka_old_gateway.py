#!/usr/bin/env python3
# A gateway of release 29e0ce5 runs transactions on the mount of a current broker. When the gateway
# is replaced, its producer aborts the open transaction and continues.
import os

from clients import Kafka
from t import Broker, assert_eq, fail, make_topic, read, skip

import confluent_kafka

OLD = os.environ["SOURCE"] + "/build/release/29e0ce5/build/topicfs"


def send(value: bytes) -> None:
    p.begin_transaction()
    p.produce("t", value, partition=0)
    assert_eq(0, p.flush(30))


if not os.path.exists(OLD):
    skip("make test-slow builds release 29e0ce5")
with Broker():
    make_topic("t")
    with Kafka(binary=OLD) as old:
        p = confluent_kafka.Producer({"bootstrap.servers": old.address, "transactional.id": "a"})
        p.init_transactions(30)
        send(b"old")
        p.commit_transaction(30)
        send(b"lost")
    with Kafka(listen=old.address):
        try:
            p.commit_transaction(60)
            fail("a transaction that was lost is committed")
        except confluent_kafka.KafkaException as e:
            assert e.args[0].txn_requires_abort(), e
        p.abort_transaction(60)
        send(b"new")
        p.commit_transaction(60)
    assert_eq(b"old\nnew\n", read("t/0"))
