#!/usr/bin/env python3
# flags: slow alone timeout=400
# A transaction with 70 MB of offsets has made the coordinators of release 0.2.0 abort, and has left
# a batch in their logs that fits in no message. This version finishes that commit, and then serves
# as much in one request.
import contextlib

from clients import Kafka
from kafka_group_client import GroupClient
from kafka_wire import ConnectionClosed, Transactional, settled
from lib import faults, releases
from lib.faults import PARTITIONS, leader_of
from t import allow_log, assert_eq, wait_until

OFFSETS = "__consumer_offsets"


def wait_for_offsets(gateway: Kafka, mark: str) -> None:
    wanted = (0, PARTITIONS // 2, PARTITIONS - 1)

    def fetch():
        """A broker whose peers stall closes the connection, and a Kafka client then asks again."""
        with contextlib.suppress(ConnectionClosed):
            return GroupClient(gateway.port).fetch("g", "t", wanted, is_stable=True)
        return None

    wait_until(lambda: fetch() == [(p, 0, -1, mark * 4096) for p in wanted], 120,
               f"the offsets have the mark {mark}")


def has_settled() -> bool:
    """If the coordinator moved during the request, a retry would exceed the transaction's limit."""
    preferred = cluster[int(cluster[1].status(OFFSETS)[0]["replicas"].split(",")[0])]
    return all(leader_of(cluster, name) is preferred
               for name in (OFFSETS, "__topicfs_transaction_data"))


releases.isolate()
releases.unpack("fc7f0ee8_faults", "large-commit")
allow_log("is down|ending the session|offline")
with faults.brokers() as cluster:
    with Kafka(mount=cluster[1].mnt) as kafka:
        wait_for_offsets(kafka, "a")
    cluster.wait_in_sync(OFFSETS)
    wait_until(has_settled, 60, "the coordinator has returned to its preferred broker")
    leader = leader_of(cluster, OFFSETS)
    with Kafka(mount=leader.mnt) as kafka:
        producer = Transactional(GroupClient(kafka.port), b"y", 600000)
        faults.send_offsets(producer, b"b", PARTITIONS)
        assert_eq(0, settled(producer.commit))
    leader.restart(kills=True)
    with Kafka(mount=leader.mnt) as kafka:
        wait_for_offsets(kafka, "b")
