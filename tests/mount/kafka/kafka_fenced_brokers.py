#!/usr/bin/env python3
# flags: waits timeout=120
# On request, DescribeCluster lists a dead broker as fenced, with its last address if that is known.
# Its replicas leave the reported ISR even below min.insync.replicas.
from clients import Kafka
from kafka_group_client import GroupClient
from kafka_inspection import Inspector, admin
from t import assert_eq, wait_until
from three import Cluster


def brokers(wants_fenced: bool) -> dict[int, tuple[int, bool]]:
    got = c.call("DescribeCluster", 2, EndpointType=1, IncludeFencedBrokers=wants_fenced)
    return {b["BrokerId"]: (b["Port"], b["IsFenced"]) for b in got["Brokers"]}


def replicas() -> tuple[list[int], list[int]]:
    kind = admin.DescribeTopicPartitionsRequest
    (p,) = inspector.call(kind, 0, topics=[kind.TopicRequest(name="t")]).topics[0].partitions
    return sorted(p.isr_nodes), p.eligible_leader_replicas


with Cluster() as cluster, Kafka(mount=cluster[1].mnt) as kafka:
    c, alive = GroupClient(kafka.port), {1: (kafka.port, False)}
    inspector = Inspector(kafka.port)
    with Kafka(mount=cluster[2].mnt) as other:
        wait_until(lambda: brokers(True) == alive | {2: (other.port, False)}, 60)
    cluster[1].append("cluster/control", b"create t min.insync.replicas=3\n")
    wait_until(lambda: replicas() == ([1, 2, 3], []), 60)
    cluster[3].kill()
    wait_until(lambda: replicas() == ([1, 2], [3]), 60)
    wait_until(lambda: cluster[1].read("cluster/brokers").count(b"kafka=") == 1, 60,
               "the address has expired")
    wait_until(lambda: brokers(True) == alive | {2: (other.port, True), 3: (0, True)}, 60)
    assert_eq(set(), {2, 3} & set(brokers(False)))
