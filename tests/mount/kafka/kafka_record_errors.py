#!/usr/bin/env python3
# A producer learns which records of a rejected batch are invalid, also in a transaction.
from clients import Kafka
from t import Broker, assert_eq, make_topic, read

from confluent_kafka import KafkaError, Producer  # isort: skip


def errors_of(keys: list, config: dict) -> list[int]:
    errors = []
    p = Producer({"bootstrap.servers": kafka.address, "linger.ms": 30000, "log_level": 0, **config})
    p.list_topics("t")
    if "transactional.id" in config:
        p.init_transactions(30)
        p.begin_transaction()
    for key in keys:
        p.produce("t", b"v" * 2000, key, on_delivery=lambda e, _: errors.append(e.code()))
    assert_eq(0, p.flush(30))
    return errors


with Broker(), Kafka() as kafka:
    make_topic("t", 1, "cleanup.policy=compact")
    for settings in {}, {"compression.type": "zstd"}, {"transactional.id": "x"}:
        assert_eq([KafkaError._INVALID_DIFFERENT_RECORD, KafkaError.INVALID_RECORD] * 2,
                  errors_of([b"k", None] * 2, settings))
    assert_eq(b"", read("t/0"))
