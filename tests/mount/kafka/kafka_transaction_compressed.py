#!/usr/bin/env python3
"""In a new cluster, a transaction's compressed batches are staged and stored as they were sent,
through any broker. Their records are still validated."""
import contextlib
import glob
import pathlib
import random

from clients import Kafka, short
from kafka_wire import Connection, Transactional, array, batch, error_at, pack, settled, sized
from t import assert_eq
from three import Cluster, Node

INVALID_RECORD = 87
GZIP, ZSTD = 1, 4
MARK = b"only in compressed batches " * 2000


def on_disk(node: Node, directory: str) -> bytes:
    return b"".join(pathlib.Path(path).read_bytes()
                    for path in glob.glob(f"{node.data}/{directory}/*.data"))


def send(batches: dict[bytes, bytes]) -> list[int]:
    """Sends one request for several topics with names of one letter. Returns their errors."""
    topics = [short(name) + array(pack("i", 0) + sized(data)) for name, data in batches.items()]
    response = p.via.ask(0, 7, short(p.name) + pack("hi", -1, 30000) + array(*topics))
    return [error_at(response, 15 + 37 * i) for i in range(len(topics))]


with Cluster() as cluster, contextlib.ExitStack() as stack:
    for spec in "t", "p", "u compression.type=uncompressed", "k cleanup.policy=compact":
        cluster[1].append("cluster/control", f"create {spec}\n".encode())
        cluster.wait_in_sync(spec[0])
    vias = [Connection(stack.enter_context(Kafka(mount=node.mnt)).port) for node in cluster]
    p = Transactional(vias[0], b"p")
    assert_eq(0, settled(p.begin))
    values, bodies = [], []
    for n in range(12):
        p.via = vias[n % 3]
        # Together, the batches are too large for the coordinator's own log.
        values.append(random.randbytes(30000).hex().encode() + MARK)
        kept = batch(values[-1:], p.id, n, True, p.epoch, GZIP + n % ZSTD)
        bodies.append(kept[61:])
        assert_eq([0, 0, 0, INVALID_RECORD], send({
            b"u": batch([b"u" * 5000], p.id, n, True, p.epoch, GZIP), b"t": kept,
            b"p": batch([b"p"], p.id, n, True, p.epoch),
            b"k": batch([b"no key" * 1000], p.id, 0, True, p.epoch, GZIP)}))
    for each in cluster:
        assert MARK not in on_disk(each, "__*")
    assert any(bodies[-1] in on_disk(each, "__topicfs_transaction_data-0") for each in cluster)
    assert_eq(0, settled(p.commit))
    cluster.converge("t", "p", "u")
    for each in cluster:
        assert_eq(values, each.read("topics/t/0").splitlines())
        assert_eq(b"p\n" * 12, each.read("topics/p/0"))
        assert_eq((b"u" * 5000 + b"\n") * 12, on_disk(each, "u-0"))
        assert all(body in on_disk(each, "t-0") for body in bodies)
