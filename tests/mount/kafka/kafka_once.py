#!/usr/bin/env python3
# flags: timeout=120
# An idempotent producer's batch is stored once, even if the gateway that stored it is killed before
# it responds and the batch is retried at another gateway.
from t import *
from clients import *
from three import reserved_address

import confluent_kafka

NAME = b"t"
CNT = 3000


def ship():
    """Produces while its gateway is killed repeatedly."""
    kafka = Kafka(listen=reserved_address())
    producer = confluent_kafka.Producer({"bootstrap.servers": kafka.address, "linger.ms": 0,
                                         "enable.idempotence": True, "batch.num.messages": 2,
                                         "reconnect.backoff.ms": 20, "retry.backoff.ms": 20,
                                         "reconnect.backoff.max.ms": 50})
    lost = []
    for i in range(CNT):
        producer.produce("many", value=b"%d" % i, partition=0,
                         on_delivery=lambda error, _: error and lost.append(error))
    for end in range(CNT // 3, CNT, CNT // 3):
        wait_until(lambda end=end: CNT - producer.flush(0.001) >= end, 60, "it goes on")
        kafka.kill()
        kafka = Kafka(listen=kafka.address)
    assert_eq(0, producer.flush(60))
    assert_eq([], lost)
    kafka.stop()


with Broker() as broker:
    make_topic("t")
    kafka = Kafka()
    sent = [numbered(i * 2, 2) for i in range(12)]
    told = kafka.produce(NAME, *sent[:5])
    assert_eq([(0, 10)], kafka.produce(NAME, numbered(0, 3, producer=8)))
    told += kafka.produce(NAME, *sent[5:10])
    assert_eq([(0, i * 2 + 3 * (i >= 5)) for i in range(10)], told)
    stored = read("t/0")
    kafka.kill()
    with Kafka() as kafka:
        # The batches that may have been in flight are resent, followed by new ones.
        assert_eq(told[6:] + [(0, 23)], kafka.produce(NAME, *sent[6:11]))
        assert_eq(stored + b"20\n21\n", read("t/0"))
    broker.restart()
    with Kafka() as kafka:
        assert_eq([(0, 23), (0, 25)], kafka.produce(NAME, *sent[10:]))
        # A new epoch starts at 0.
        assert_eq([(0, 27)], kafka.produce(NAME, numbered(0, epoch=1)))
        assert_eq(stored + b"20\n21\n22\n23\n0\n", read("t/0"))
        # Batches after a failed one must be retried, with the same sequence numbers.
        make_topic("small", 1, "max.message.bytes=3")
        assert_eq([TOO_LARGE, NOT_LEADER, NOT_LEADER], [error for error, _ in kafka.produce(
            b"small", numbered(1000), *(batch_of([b"x"], 7, 0, n) for n in (1001, 1002)))])
    make_topic("many")
    ship()
    assert_eq(b"".join(b"%d\n" % i for i in range(CNT)), read("many/0"))
