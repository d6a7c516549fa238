#!/usr/bin/env python3
# flags: slow timeout=180 repeat=limits
# The limits on transactions hold on three brokers, and what they admit survives failovers.
from kafka_wire import Transactional, error_at, produce_body, settled
from limits import *

TRANSACTIONAL = 16
LINE = b"x" * (MIB // 2 - 1) + b"\n"


def begin(rig: Rig, name: str) -> int:
    os.mkdir(rig.node.path("transactions/" + name))
    control = rig.open(f"transactions/{name}/control")
    os.write(control, b"begin timeout.ms=900000")
    return control


def add(rig: Rig, name: str, topic_name: str, cnt: int) -> None:
    for _ in range(cnt):
        write_to(rig.node.path(f"transactions/{name}/topics/{topic_name}/0"), LINE)


def start(rig: Rig, node: Node, name: bytes) -> Transactional:
    producer = Transactional(rig.kafka(node), name, 900000)
    assert_eq(0, settled(producer.begin))
    return producer


def produce(producer: Transactional, sequence: int, values: list[bytes]) -> int:
    data = large_batch(values, (producer.id, producer.epoch, sequence), TRANSACTIONAL | ZSTD)
    body = produce_body(b"t", data, producer.name)
    return settled(lambda: error_at(producer.via.ask(0, 7, body), -30))


@probe("Timeout")
def timeout(rig):
    control = begin(rig, "slow")
    os.write(control, b"abort")
    rig.limit(900000, lambda n: os.write(control, b"begin timeout.ms=%d" % n), "EINVAL")
    producer = Transactional(rig.kafka(), b"slow-producer", 900000)
    producer.timeout_ms += 1
    assert_eq(50, producer.init())


@probe("Through the mount: one transaction in a cluster",
       "Through the mount: buffered data of one user at one coordinator, and of all other users")
def buffered(rig):
    """Records take more than their values, so 63 lines of 512 KiB are the most."""
    rig.create("b")
    controls = [begin(rig, name) for name in "abc"]
    for name in "ab":
        add(rig, name, "b", 63)
        rig.rejects("ENOBUFS", "limited to 33554432" if name == "a" else "", add, rig, name, "b", 1)
    rig.rejects("ENOBUFS", "transaction.buffer.bytes", add, rig, "c", "b", 2)
    for command in b"abort", b"begin":
        os.write(controls[0], command)
    add(rig, "a", "b", 63)
    os.write(controls[0], b"commit")
    add(rig, "c", "b", 2)
    return lambda node: assert_eq(LINE * 63, node.read("topics/b/0"))


@probe("Kafka: a request at a broker other than the coordinator", long=True)
def forwarded(rig):
    """Two of the three brokers forward the request. The third may accept the larger one."""
    def outcome(node, cnt):
        producer = start(rig, node, b"f%d-%d" % (node.number, cnt))
        parts = (pack("i", i) + pack("i", len(data)) + data for i in range(2)
                 for data in [large_batch([bytes(MIB // 2 - 100)] * cnt,
                                          (producer.id, producer.epoch, 0), TRANSACTIONAL | ZSTD)])
        body = short(producer.name) + pack("hi", -1, 60000) + array(short(b"t") + array(*parts))
        error = error_at(producer.via.ask(0, 7, body), -30)
        assert_eq(0, settled(producer.abort if error else producer.commit))
        return error

    rig.create("t", "num.partitions=2")
    assert_eq([0] * 3, [outcome(node, 67) for node in rig.cluster])
    assert_eq([0, 10, 10], sorted(outcome(node, 68) for node in rig.cluster))
    return has_records("t", 2 * (3 * 67 + 68))


@probe("Kafka: one transaction", long=True)
def largest(rig):
    """The staged batches are compressed. The transaction is aborted, to spare the disk."""
    rig.create("t")
    producer, values = start(rig, rig.node, b"large"), [bytes(MIB - 20)]
    errors = []
    while len(errors) <= 8192 and not any(errors[-1:]):
        errors.append(produce(producer, len(errors), values))
    assert errors[-1] and len(errors) > 8180, (len(errors), errors[-1])
    assert_eq(0, settled(producer.abort))
    return has_records("t", 0)


run_probes()
