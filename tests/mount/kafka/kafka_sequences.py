#!/usr/bin/env python3
# flags: timeout=120
# The broker checks the sequence numbers of idempotent producers, whichever gateway or connection a
# batch comes through. It remembers them through restarts, retention and compaction, until the
# producer expires. librdkafka recovers if the broker does not know its producer.
from t import *
from clients import *
from kafka_inspection import Inspector
from kafka_wire import Connection, Transactional

import confluent_kafka

FAST = ("--set", "log.cleaner.backoff.ms=20", "--set", "log.retention.check.interval.ms=20")


def send(name, batch):
    """Sends on a new connection, so that the gateway knows nothing about earlier batches."""
    return kafka.produce(name, batch)[0]


def test_gaps_and_epochs():
    make_topic("t")
    assert_eq((UNKNOWN_PRODUCER, -1), send(b"t", numbered(3)))
    assert_eq((0, 0), send(b"t", numbered(0)))
    configure("t", "min.insync.replicas=2")
    assert_eq((NOT_ENOUGH_REPLICAS, -1), send(b"t", numbered(1)))
    assert_eq((0, 0), send(b"t", numbered(0)), "a retry needs no new append")
    configure("t", "min.insync.replicas=1")
    for first in (2, 1000, 2**30 + 5, 2**31 - 1):
        assert_eq((OUT_OF_ORDER, -1), send(b"t", numbered(first)), f"sequence {first}")
    assert_eq([(0, 1), (0, 2)], kafka.produce(b"t", numbered(1), numbered(2)))
    assert_eq((OUT_OF_ORDER, -1), send(b"t", numbered(3, epoch=1)))
    assert_eq((0, 3), send(b"t", numbered(0, epoch=1)))
    assert_eq((OLD_EPOCH, -1), send(b"t", numbered(3)))
    assert_eq(b"0\n1\n2\n0\n", read("t/0"))


def test_split_and_merged_retries():
    make_topic("s")
    assert_eq([(0, 0), (0, 2), (0, 4)], kafka.produce(b"s", *(numbered(i, 2) for i in (0, 2, 4))))
    assert_eq((0, 3), send(b"s", numbered(3)))
    assert_eq((0, 1), send(b"s", numbered(1, 7)), "the missing records are appended")
    append("s/0", b"other\n")
    assert_eq((OUT_OF_ORDER, -1), send(b"s", numbered(7, 2)))
    assert_eq((0, 9), send(b"s", numbered(8)))
    assert_eq((0, -1), send(b"s", numbered(7, 2)), "stored, but not at consecutive offsets")
    assert_eq([(0, 7), (0, 9), (0, 10)], kafka.produce(b"s", *map(numbered, (7, 8, 9))))
    assert_eq(b"0 1 2 3 4 5 6 7 other 8 9".split(), read("s/0").split())


def test_pipelined_batches_get_their_own_errors():
    make_topic("p", 1, "max.message.bytes=10")
    batches = [batch_of([value], 7, 0, i) for i, value in enumerate((b"a", b"x" * 11, b"c"))]
    assert_eq([(0, 0), (TOO_LARGE, -1), (NOT_LEADER, -1)], kafka.produce(b"p", *batches))
    assert_eq(b"a\n", read("p/0"))


def test_removed_records():
    make_topic("expired", 1, "retention.ms=1000")
    make_topic("deleted")
    make_topic("compacted", 1, "cleanup.policy=compact", "segment.bytes=1024",
               "min.cleanable.dirty.ratio=0")
    names = (b"expired", b"deleted", b"compacted")
    batches = [numbered(0, key=b"stays", age_ms=60000), numbered(1, 2, key=b"k", age_ms=60000)]
    for name in names:
        assert_eq([(0, 0), (0, 1)], [send(name, b) for b in batches])
    append("../cluster/control", b"delete-records deleted 0 latest\n")
    for _ in range(3):
        append("compacted/by-key/k", b"x" * 1000 + b"\n")
    wait_until(lambda: b"start=3 " in read("expired/status") and b"2\n" not in read("compacted/0"),
               20, "the records are removed")
    broker.kill()
    broker.start()
    for name in names:
        assert_eq((0, 1), send(name, batches[1]), name)
        assert_eq(0, send(name, numbered(3, key=b"k"))[0], name)
        assert_eq((OUT_OF_ORDER, -1), send(name, numbered(5, key=b"k")), name)


def test_unknown_producer_resumes():
    def results(*numbers):
        return [via.produce(b"u", numbered(n, at_ms=now_ms), 7) for n in numbers]

    via, now_ms = Connection(kafka.port), int(time.time() * 1000)
    make_topic("u")
    assert_eq([NOT_LEADER] * 5, results(6, 7, 5, 6, 7), "6 must not overtake 5")
    assert_eq([0, 0, 0, OUT_OF_ORDER], results(5, 6, 7, 9))
    for last in 7, 8:
        os.rmdir(topic("u"))
        (entry,) = os.listdir(topic("../trash/topics"))
        os.rename(topic("../trash/topics/" + entry), topic("u"))
        assert_eq([NOT_LEADER, 0] * 2, results(last, last, last + 1, last + 1))
    assert_eq(b"5 6 7 8 9".split(), read("u/0").split())


def test_librdkafka_recovers():
    def deliver(first, meanwhile=lambda: None):
        for i in range(first, first + 20):
            producer.produce("r", value=b"%d" % i, partition=0,
                             on_delivery=lambda error, _: errors.append(error))
        meanwhile()
        assert_eq(0, producer.flush(60))
        assert_eq([None] * (first + 20), errors)

    errors = []
    make_topic("r")
    producer = confluent_kafka.Producer({
        "bootstrap.servers": kafka.address, "enable.idempotence": True, "batch.num.messages": 2,
        "retry.backoff.ms": 20, "allow.auto.create.topics": False, "log_level": 0})
    deliver(0)
    # This producer wrote last, so it expires last. The probe is a gap until then.
    assert_eq(0, send(b"r", numbered(0))[0])
    wait_until(lambda: send(b"r", numbered(5))[0] == UNKNOWN_PRODUCER, 20, "producers expire")
    deliver(20)
    assert_eq([*range(20), 0, *range(20, 40)], [int(x) for x in read("r/0").split()])
    os.rmdir(topic("r"))
    make_topic("r")
    deliver(40)
    assert_eq([*range(40, 60)], [int(x) for x in read("r/0").split()])

    def recreate():
        wait_until(lambda: errors_lines("topics/r/.*min.insync.replicas"))
        os.rmdir(topic("r"))
        make_topic("r")

    # These batches are already retries when they reach the new topic.
    configure("r", "min.insync.replicas=2")
    deliver(60, recreate)
    assert_eq([*range(60, 80)], [int(x) for x in read("r/0").split()])


with Broker(*FAST) as broker, Kafka() as kafka:
    test_gaps_and_epochs()
    test_split_and_merged_retries()
    test_pipelined_batches_get_their_own_errors()
    test_removed_records()
    test_unknown_producer_resumes()
with Broker("--set", "producer.id.expiration.ms=2000"), Kafka() as kafka:
    inspector = Inspector(kafka.port)
    idle = Transactional(inspector, b"idle")
    make_topic("idle")
    assert_eq((0, 0), (idle.begin(), idle.produce(0, b"a", topic=b"idle")))
    assert_eq((1, 0), (len(inspector.producers("idle", 0)[0]), idle.commit()))
    test_librdkafka_recovers()
    wait_until(lambda: inspector.producers("idle", 0) == [[]], 30, "its producer ID has expired")
assert b"is not a topicfs file" not in run(TOPICFS, "verify", DATA, cwd=CASE_DIR)
