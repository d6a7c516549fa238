#!/usr/bin/env python3
# flags: slow timeout=120
# Each broker run takes the ids of idempotent producers from its own block. Block numbers come from
# `unique` in cluster/control, so they rise across mounts, users, crashes and failovers.
import os
import re
from itertools import pairwise

from clients import Kafka
from kafka_wire import Connection, pack
from t import CASE_DIR, MNT, Broker, Child, assert_eq, assert_errno, opened, wait_until
from three import Cluster, Mount

BLOCK_LEN, BLOCK_CNT = 1 << 16, 1 << 31
INIT = pack("hi", -1, 60000)


def unique(mount: str) -> int:
    with opened(mount + "/cluster/control", os.O_RDWR) as fd:
        for _ in range(2):
            os.write(fd, b"unique\n")
            reply = os.read(fd, 100)
            assert re.fullmatch(rb"number=\d+\n", reply), reply
        return int(reply[len("number=") :])


def unique_as_nobody(mount: str) -> int:
    if not os.geteuid():
        os.setuid(65534)
    return unique(mount)


def block_of(producer: int) -> int:
    assert producer >> 47 == 1 << 15, producer
    return producer // BLOCK_LEN % BLOCK_CNT


def gateway_block(mount: str) -> int:
    with Kafka(mount=mount) as gateway:
        via = Connection(gateway.port)
        ids = {via.new_producer_id() for _ in range(3)}
    assert_eq((3, 1), (len(ids), len(set(map(block_of, ids)))))
    return block_of(ids.pop())


def assert_rising(numbers: list[int]) -> None:
    assert all(0 < (b - a) % BLOCK_CNT < 1000 for a, b in pairwise(numbers)), numbers


def single_broker(broker: Broker) -> int:
    numbers = [unique(MNT), gateway_block(MNT), Child(unique_as_nobody, MNT).result()]
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        assert_errno("EINVAL", os.write, fd, b"unique\nunique\n")
        os.write(fd, b"unique\n")
    with Kafka() as gateway:
        broker.kill()
        assert_eq(None, gateway.ask(22, 0, INIT))
        broker.start()
        responses = [r for _ in range(129) for r in gateway.ask_all(22, 0, [INIT] * 512)]
    ids = [int.from_bytes(r[6:14], "big") for r in responses]
    assert_eq(len(ids), len(set(ids)))
    assert_rising([*numbers, block_of(ids[BLOCK_LEN - 1]), block_of(ids[BLOCK_LEN])])
    return numbers[0]


def three_brokers(cluster: Cluster) -> int:
    os.mkdir(cluster[1].path("topics/t"))
    with Mount("client", [node.port for node in cluster]) as client:
        numbers = [gateway_block(each.mnt) for each in (*cluster, client)]
        controller = cluster[int(client.read("cluster/controller").split()[0][len("id=") :])]
        controller.kill()
        numbers.append(unique(client.mnt))
        controller.start()
        controller.wait_ready()
        numbers.append(gateway_block(controller.mnt))
    assert_rising(numbers)
    return numbers[0]


def offline_partition(cluster: Cluster) -> None:
    cluster[1].append("cluster/control", b"create one replication.factor=1\n")
    leader = int(cluster[1].status("one")[0]["leader"])
    other = cluster[leader % 3 + 1]
    cluster[leader].stop()
    wait_until(lambda: other.status("one")[0]["leader"] == "0")
    unique(other.mnt)
    gateway_block(other.mnt)


os.chmod(CASE_DIR, 0o755)
with Broker() as single:
    first = single_broker(single)
with Cluster() as three:
    second = three_brokers(three)
    offline_partition(three)
assert abs(first - second) > 100, "each cluster has its own offset"
