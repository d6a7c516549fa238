#!/usr/bin/env python3
# flags: slow timeout=120
# The coordinator dies while it deletes groups. A deletion that is repeated at the next coordinator
# does not report its group as missing.
import concurrent.futures
import os

from clients import Kafka
from kafka_group_client import GroupClient
from t import allow_log, wait_until
from three import Cluster

OFFSETS, NOT_AVAILABLE, CLIENTS = "__consumer_offsets", 15, 20
NAMES = [f"g{i}" for i in range(400)]


def delete(names: list[str]) -> None:
    client = GroupClient(kafka.port)
    for name in names:
        errors.append(client.call("DeleteGroups", 2, GroupsNames=[name])["Results"][0]["ErrorCode"])


allow_log(".")
errors: list[int] = []
with (Cluster("--set", "offsets.topic.num.partitions=1") as cluster,
      concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool):
    os.mkdir(cluster[1].path("groups/first"))
    cluster.wait_in_sync(OFFSETS)
    owner = cluster[int(cluster[1].status(OFFSETS)[0]["leader"])]
    node = next(n for n in cluster if n is not owner)
    for each in NAMES:
        os.mkdir(node.path("groups/" + each))
    with Kafka(mount=node.mnt) as kafka:
        done = pool.map(delete, (NAMES[i::CLIENTS] for i in range(CLIENTS)))
        wait_until(lambda: len(errors) >= CLIENTS, 30)
        owner.kill()
        list(done)
        assert 0 in errors and set(errors) <= {0, NOT_AVAILABLE}, errors
