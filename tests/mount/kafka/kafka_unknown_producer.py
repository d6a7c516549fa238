#!/usr/bin/env python3
# librdkafka and the Java client recover from UNKNOWN_PRODUCER_ID without an error, a lost record or
# a duplicate: after an expiry, after the topic was recreated, and after an upgrade from a release
# that forgot the producers of deleted and compacted records.
import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterator

from clients import UNKNOWN_PRODUCER, Kafka, numbered
from t import (
    DATA,
    TOPICFS,
    Broker,
    append,
    assert_eq,
    configure,
    errors_lines,
    make_topic,
    read,
    skip,
    topic,
    wait_until,
)
from three import free_ports

import confluent_kafka

SOURCE = os.environ["SOURCE"]
OLD = SOURCE + "/build/release/29e0ce5/build/topicfs"
ADDRESS = f"127.0.0.1:{free_ports(1)[0]}"
FAST = ("--set", "log.cleaner.backoff.ms=20", "--set", "log.retention.check.interval.ms=20")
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


@contextlib.contextmanager
def producers_of(situation: str) -> Iterator[list[Producer]]:
    with contextlib.ExitStack() as stack:
        producers = []
        for kind in (Librdkafka, Java):
            name = f"{situation}-{kind.__name__}"
            make_topic(name)
            producers.append(stack.enter_context(contextlib.closing(kind(name))))
            producers[-1].deliver()
        yield producers


def wait_for_expiry(kafka: Kafka, p: Producer) -> None:
    """The probe writes last, so it expires last. Its second batch is a gap until then."""
    name = p.name.encode()
    assert_eq(0, kafka.produce(name, numbered(0))[0][0])
    wait_until(lambda: kafka.produce(name, numbered(5))[0][0] == UNKNOWN_PRODUCER, 30, "expiry")


def expire_and_recreate() -> None:
    with (
        Broker("--set", "producer.id.expiration.ms=2000"),
        Kafka(listen=ADDRESS) as kafka,
        producers_of("expired") as producers,
    ):
        for p in producers:
            wait_for_expiry(kafka, p)
            p.recover()
            os.rmdir(topic(p.name))
            make_topic(p.name)
            p.recover()


def compact_away(p: Producer) -> None:
    configure(p.name, "cleanup.policy=compact", "segment.bytes=1024", "min.cleanable.dirty.ratio=0")
    for _ in range(3):
        append(p.name + "/by-key/k", b"x" * 1000 + b"\n")
    wait_until(lambda: not p.stored(), 30, "compaction")
    configure(p.name, "min.compaction.lag.ms=3600000")


class OldBroker(Broker):
    binary = OLD


def upgrade() -> None:
    with OldBroker(*FAST) as broker, contextlib.ExitStack() as stack:
        with Kafka(listen=ADDRESS, binary=OLD):
            kept, deleted, compacted = (
                stack.enter_context(producers_of(s)) for s in ("kept", "deleted", "compacted")
            )
            for p in deleted:
                append("../cluster/control", f"delete-records {p.name} 0 latest\n".encode())
            for p in compacted:
                compact_away(p)
        broker.binary = TOPICFS
        broker.restart()
        with Kafka(listen=ADDRESS):
            for p in kept:
                p.deliver()
            for p in (*deleted, *compacted):
                p.recover()


if not os.path.exists(OLD):
    skip("make check-long builds release 29e0ce5")
expire_and_recreate()
# The release cannot open a directory that this version has created.
shutil.rmtree(DATA)
upgrade()
