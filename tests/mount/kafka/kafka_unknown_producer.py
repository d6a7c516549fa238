#!/usr/bin/env python3
# flags: timeout=600 long=java-clients
# librdkafka and the Java client recover from UNKNOWN_PRODUCER_ID without an error, a lost record or
# a duplicate: after an expiry, and after the topic was recreated.
import contextlib
import os
import subprocess

from clients import UNKNOWN_PRODUCER, Kafka, numbered
from t import Broker, assert_eq, errors_lines, make_topic, read, topic, wait_until
from three import free_ports

import confluent_kafka

SOURCE = os.environ["SOURCE"]
ADDRESS = f"127.0.0.1:{free_ports(1)[0]}"
COUNT = 40


class Producer:
    """Sends consecutive numbers to its own topic."""

    def __init__(self, name: str) -> None:
        self.name, self.next = name, 0

    def send(self, numbers: range) -> list[str]:
        """Returns "ok N" or "error N REASON" for each number."""
        raise NotImplementedError

    def close(self) -> None:
        pass

    def stored(self) -> list[int]:
        return [int(word) for word in read(self.name + "/0").split() if word.isdigit()]

    def deliver(self) -> None:
        before, numbers = self.stored(), range(self.next, self.next + COUNT)
        self.next += COUNT
        assert_eq([f"ok {n}" for n in numbers], self.send(numbers), self.name)
        assert_eq([*before, *numbers], self.stored(), self.name)

    def recover(self) -> None:
        def rejections() -> set[str]:
            return set(errors_lines(f"topics/{self.name}/.*the producer is unknown"))

        before = rejections()
        self.deliver()
        assert rejections() - before, f"{self.name} was never an unknown producer"
        self.deliver()


class Librdkafka(Producer):
    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.producer = confluent_kafka.Producer(
            {"bootstrap.servers": ADDRESS, "enable.idempotence": True, "batch.num.messages": 4}
        )

    def send(self, numbers: range) -> list[str]:
        results = []

        def on_delivery(error: object, message: confluent_kafka.Message) -> None:
            n = int(message.value())
            results.append(f"error {n} {error}" if error else f"ok {n}")

        for n in numbers:
            self.producer.produce(self.name, b"%d" % n, b"k", on_delivery=on_delivery)
        self.producer.flush(60)
        return results

    def close(self) -> None:
        del self.producer


class Java(Producer):
    command = (
        "java",
        "-cp",
        SOURCE + "/build/kafka-java/*",
        SOURCE + "/tests/mount/kafka/kafka_unknown_producer.java",
    )

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.process = subprocess.Popen(
            [*self.command, ADDRESS, name], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )

    def send(self, numbers: range) -> list[str]:
        print(numbers.start, len(numbers), file=self.process.stdin, flush=True)
        return [self.process.stdout.readline().strip() for _ in numbers]

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def wait_for_expiry(kafka: Kafka, p: Producer) -> None:
    """The probe writes last, so it expires last. Its second batch is a gap until then."""
    name = p.name.encode()
    assert_eq(0, kafka.produce(name, numbered(0))[0][0])
    wait_until(lambda: kafka.produce(name, numbered(5))[0][0] == UNKNOWN_PRODUCER, 30, "expiry")


with Broker("--set", "producer.id.expiration.ms=2000"), Kafka(listen=ADDRESS) as gateway:
    for kind in (Librdkafka, Java):
        make_topic(kind.__name__)
        with contextlib.closing(kind(kind.__name__)) as producer:
            producer.deliver()
            wait_for_expiry(gateway, producer)
            producer.recover()
            os.rmdir(topic(producer.name))
            make_topic(producer.name)
            producer.recover()
