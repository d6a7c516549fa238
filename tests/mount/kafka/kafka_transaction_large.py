#!/usr/bin/env python3
# flags: slow timeout=600
# A transaction of 1 GiB needs little memory. It survives a crash of the broker before its commit
# and another one during it, is stored exactly once, and its staged data is then deleted.
import concurrent.futures
import glob
import os
import signal

from clients import Kafka
from t import DATA, Broker, allow_log, assert_eq, is_mounted, make_topic, topic, wait_until

import confluent_kafka

VALUE_LEN, PER_PARTITION, PARTITIONS = 65535, 8192, 2
PARTITION_BYTES = (VALUE_LEN + 1) * PER_PARTITION


def value(number: int) -> bytes:
    return (b"%d " % number).ljust(VALUE_LEN, b".")


def crash(broker: Broker) -> None:
    pid = broker.pid
    if not broker.keeps_what_is_freed():
        with open(f"/proc/{pid}/status", encoding="ascii") as status:
            peak_kib = next(int(line.split()[1]) for line in status if line.startswith("VmHWM"))
        assert peak_kib < 128 * 1024, peak_kib
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (pid, broker.process.pid) and is_mounted())


def on_disk(name: str) -> int:
    try:
        return sum(map(os.path.getsize, glob.glob(f"{DATA}/{name}-*/*.data")))
    except FileNotFoundError:
        return on_disk(name)


def large(broker: Broker, gateway: Kafka) -> None:
    settings = {"bootstrap.servers": gateway.address, "log_level": 0, "transactional.id": "large"}
    p = confluent_kafka.Producer({**settings, "transaction.timeout.ms": 600000})
    p.init_transactions(30)
    p.begin_transaction()
    for number in range(PER_PARTITION):
        for partition in range(PARTITIONS):
            p.produce("t", value(number), partition=partition)
        if number % 512 == 511:
            assert_eq(0, p.flush(120))
    crash(broker)
    assert_eq(0, os.path.getsize(topic("t/0")))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        commit = pool.submit(p.commit_transaction, 300)
        wait_until(lambda: on_disk("t") > PARTITION_BYTES // 4, 120, "the copy is in progress")
        crash(broker)
        commit.result()
    for partition in range(PARTITIONS):
        path = topic(f"t/{partition}")
        wait_until(lambda path=path: os.path.getsize(path) >= PARTITION_BYTES, 120)
        with open(path, "rb", buffering=1 << 20) as records:
            for number in range(PER_PARTITION):
                assert records.read(VALUE_LEN + 1) == value(number) + b"\n", number
            assert_eq(b"", records.read())
    wait_until(lambda: on_disk("__topicfs_transaction_data") < 32 << 20, 60, "the data is deleted")


allow_log("process .* was killed by signal 9")
with Broker() as single, Kafka() as kafka:
    make_topic("t", PARTITIONS)
    large(single, kafka)
