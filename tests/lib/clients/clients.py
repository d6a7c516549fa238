"""Utilities for mount cases that use Kafka clients. Use `from clients import *` together with `from
t import *`.

    with Broker(), Kafka() as kafka:
        kcat("-P", "-t", "t", stdin=b"one\\n", kafka=kafka)
"""
import os
import socket
import struct
import subprocess
import sys
import time

from beside import Beside
from t import CASE_DIR, assert_eq, fail

# `make` installs kafka-python and confluent-kafka in this directory.
CLIENTS = os.environ["SOURCE"] + "/build/kafka-clients"
sys.path.insert(0, CLIENTS)


def batch_builder(*args):
    """Returns kafka-python's DefaultRecordBatchBuilder. Its import is slow."""
    from kafka.record.default_records import DefaultRecordBatchBuilder
    return DefaultRecordBatchBuilder(*args)


class Kafka(Beside):
    """Runs `topicfs kafka` on the test case's mount."""

    def __init__(self, *options, direct=False, **where):
        super().__init__("kafka", *options, *(["--direct"] if direct else []), **where)
        self.address = f"127.0.0.1:{self.port}"

    def kcat(self, *argv, stdin=b"", status=0, limit_s=40):
        """Runs kcat until it exits, and returns its stdout."""
        done = subprocess.run(["kcat", "-b", self.address, *argv], input=stdin, cwd=CASE_DIR,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=limit_s,
                              check=False)
        if done.returncode != status:
            fail(f"kcat {argv} ended with {done.returncode}: {done.stderr.decode()[-1000:]}")
        return done.stdout

    def ask(self, key, version, body):
        """Sends one raw request on a new connection. Returns the response after the correlation ID,
        or None."""
        return self.ask_all(key, version, [body])[0]

    def ask_all(self, key, version, bodies):
        """Like ask(), but pipelines several requests."""
        requests = [struct.pack(">hhi", key, version, 77) + short(b"c") + b for b in bodies]
        with socket.create_connection(("127.0.0.1", self.port), 10) as s:
            s.sendall(b"".join(struct.pack(">i", len(r)) + r for r in requests))
            with s.makefile("rb") as answers:
                return [answer_of(answers) for _ in requests]

    def produce(self, name, *batches):
        """Sends each batch to partition 0 in its own request. Returns (error, offset) for each."""
        told = self.ask_all(0, 5, [
            struct.pack(">hhii", -1, -1, 30000, 1) + short(name) +
            struct.pack(">iii", 1, 0, len(b)) + b for b in batches])
        return [struct.unpack(">hq", t[-30:-20]) for t in told]

    def fetch(self, name, offset, partition=0):
        """Sends a Fetch that does not wait. Returns (error, high watermark, record bytes)."""
        answer = self.ask(1, 4, struct.pack(">iiiibi", -1, 0, 1, 1 << 20, 0, 1) + short(name) +
                          struct.pack(">iiqi", 1, partition, offset, 1 << 20))
        error, watermark, _, _, size = struct.unpack_from(">hqqii", answer, 18 + len(name))
        return error, watermark, max(size, 0)

    def latest(self, name, partition=0):
        """Sends a ListOffsets request. Returns (error, end offset)."""
        answer = self.ask(2, 1, struct.pack(">ii", -1, 1) + short(name) +
                          struct.pack(">iiq", 1, partition, -1))
        error, _, offset = struct.unpack_from(">hqq", answer, 14 + len(name))
        return error, offset


NOT_LEADER = 6

# Error codes of Produce.
NOT_LEADER, TOO_LARGE, NOT_ENOUGH_REPLICAS, OUT_OF_ORDER, UNKNOWN_PRODUCER = 6, 10, 19, 45, 59
# Error codes that transactional producers receive.
OLD_EPOCH, LOST, FENCED, TO_ABORT = 47, 59, 90, 120


def answer_of(answers):
    try:
        head = answers.read(8)
        if len(head) < 8:
            return None
        size, number = struct.unpack(">ii", head)
        assert_eq(77, number)
        answer = answers.read(size - 4)
        return answer if len(answer) == size - 4 else None
    except ConnectionResetError:  # The gateway closed it with data still unread.
        return None


def batch_of(values, producer=-1, epoch=0, first=-1, key=None, age_ms=0, compression=0,
             at_ms=0):
    """Returns a record batch with these values."""
    b = batch_builder(2, compression, 0, producer, epoch, first, 1 << 30)
    for i, value in enumerate(values):
        b.append(i, at_ms or int(time.time() * 1000) - age_ms, key, value, [])
    return bytes(b.build())


def numbered(first, cnt=1, producer=7, epoch=0, **more):
    """Returns an idempotent producer's batch. Each record's value is its sequence number."""
    return batch_of([b"%d" % (first + i) for i in range(cnt)], producer, epoch, first, **more)


def short(what):
    """Encodes a string for a Kafka request."""
    return struct.pack(">h", len(what)) + what
