"""The clients of rows_slow.py. Each runs as a process, and makes one kind of call at a steady rate.

    slow_clients.py KIND MOUNT KAFKA HTTP PARTITION...

It prints a line when it is ready, and reads the monotonic times at which to begin and to end. Then
it prints when each call was due and how long after that it returned, in nanoseconds."""
import contextlib
import http.client
import itertools
import json
import os
import sys
import time
from collections.abc import Iterator

INTERVAL_NS = 20_000_000
RECORD = b"x" * 999 + b"\n"
MOUNT, KAFKA, HTTP = sys.argv[2:5]
PARTITIONS = itertools.cycle(map(int, sys.argv[5:]))


def write(path: str, data: bytes) -> None:
    with open(f"{MOUNT}/{path}", "ab", buffering=0) as file:
        file.write(data)


def kafka() -> Iterator[None]:
    from confluent_kafka import Producer  # noqa: PLC0415, only this client needs the library

    errors: list[object] = []
    producer = Producer({"bootstrap.servers": KAFKA, "linger.ms": 0, "enable.idempotence": True})
    for partition in PARTITIONS:
        producer.produce("t", RECORD, partition=partition,
                         on_delivery=lambda error, _: errors.append(error))
        while not errors:
            producer.poll(0.001)
        if error := errors.pop():
            sys.exit(str(error))
        yield


def post() -> Iterator[None]:
    connection = http.client.HTTPConnection(HTTP)
    for partition in PARTITIONS:
        connection.request("POST", "/api/v1/topics/t/messages",
                           json.dumps({"partition": partition, "value": RECORD.decode()}),
                           {"Content-Type": "application/json"})
        response = connection.getresponse()
        body = response.read()
        if response.status >= http.HTTPStatus.MULTIPLE_CHOICES:
            sys.exit(body.decode())
        yield


def close() -> Iterator[None]:
    # This burst starts the brokers' spools. In memory, allocating one blocks a broker for a while.
    with open(f"{MOUNT}/topics/t/0", "ab", buffering=0) as file:
        for _ in range(10000):
            file.write(b"\n")
    for partition in PARTITIONS:
        write(f"topics/t/{partition}", RECORD)
        yield


def commit() -> Iterator[None]:
    os.mkdir(f"{MOUNT}/groups/g")
    write("topics/input/0", b"\n" * 10000)
    with open(f"{MOUNT}/groups/g/commit", "wb", buffering=0) as file:
        for offset in itertools.count(1):
            file.write(b"input 0 %d\n" % offset)
            os.fsync(file.fileno())
            yield


def renewal() -> Iterator[None]:
    os.mkdir(f"{MOUNT}/groups/q")
    write("groups/q/config", b"mode=queue\nlease.ms=1m\n")
    write("topics/jobs/0", b"job\n")
    with open(f"{MOUNT}/groups/q/topics/jobs@take=1", encoding="utf-8") as file:
        lease = json.load(file)["lease"]
    while True:
        write("groups/q/ack", f"renew jobs 0 0 lease={lease}\n".encode())
        yield


def transaction() -> Iterator[None]:
    os.mkdir(f"{MOUNT}/transactions/x")
    with open(f"{MOUNT}/transactions/x/control", "r+b", buffering=0) as control:
        for partition in PARTITIONS:
            # A change of the coordinator aborts the open transaction.
            while True:
                with contextlib.suppress(ConnectionAbortedError):
                    control.write(b"begin\n")
                    write(f"transactions/x/topics/t/{partition}", RECORD)
                    control.write(b"commit\n")
                    break
            yield


def main() -> None:
    calls = globals()[sys.argv[1]]()
    for _ in range(10):
        next(calls)
    print(flush=True)
    begin, end = map(int, input().split())
    waits = []
    for due in range(begin, end, INTERVAL_NS):
        time.sleep(max(due - time.monotonic_ns(), 0) / 1e9)
        next(calls)
        waits.append((due, time.monotonic_ns() - due))
    json.dump(waits, sys.stdout)


main()
