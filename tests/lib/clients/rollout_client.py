"""The librdkafka client of container_rollout.py. Arguments: SERVERS TOPIC PARTITIONS.

It produces to every partition ten times a second, and consumes and commits in a group. It prints
`ready` once all partitions deliver. When stdin is closed, it sends a last round, and prints the
longest time that a record took from the producer to the consumer. It fails if a record is lost.
"""
import os
import select
import sys
import threading
import time

sys.path.insert(0, os.environ["SOURCE"] + "/build/kafka-clients")
from confluent_kafka import Consumer, KafkaException, Producer

servers, topic, partitions = sys.argv[1], sys.argv[2], int(sys.argv[3])
# Failed connections are expected, and would bury the result.
COMMON = {"bootstrap.servers": servers, "log_level": 2}


def produce():
    producer = Producer(COMMON | {"enable.idempotence": True})
    number, is_last = 0, False
    while not is_last:
        is_last = bool(select.select([sys.stdin], [], [], 0.1)[0])
        for partition in range(partitions):
            producer.produce(topic, f"{number} {time.monotonic()} {is_last}", partition=partition)
        producer.poll(0)
        number += 1
    producer.flush()


def consume():
    consumer = Consumer(COMMON | {"group.id": topic, "auto.offset.reset": "earliest",
                                  "enable.auto.commit": False})
    consumer.subscribe([topic])
    expected, ended, ready_at, committed_at, longest = [0] * partitions, 0, None, 0, 0
    while ended < partitions:
        message = consumer.poll(1)
        if not message or message.error():
            continue
        number, sent_at, is_last = message.value().split()
        assert int(number) <= expected[message.partition()], "a record is lost"
        if int(number) < expected[message.partition()]:
            continue
        expected[message.partition()] += 1
        ended += is_last == b"True"
        now = time.monotonic()
        if ready_at and float(sent_at) > ready_at:
            longest = max(longest, now - float(sent_at))
        if not ready_at and all(expected):
            ready_at = now
            print("ready", flush=True)
        if now - committed_at > 1:
            committed_at = now
            try:
                consumer.commit(asynchronous=False)
            except KafkaException as error:
                print(error, file=sys.stderr)
    print(f"{sum(expected)} records, longest pause {longest * 1000:.0f} ms")
    consumer.close()


threading.Thread(target=produce, daemon=True).start()
consume()
