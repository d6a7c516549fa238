#!/usr/bin/env python3
# flags: slow waits
# If the group coordinator cannot be reached, OffsetFetch fails as a whole with
# COORDINATOR_LOAD_IN_PROGRESS, which every client retries. After COORDINATOR_NOT_AVAILABLE or an
# error of a single partition, librdkafka keeps the assignment but never fetches those partitions.
from three import *
from clients import *
from kafka_wire import array, error_at, pack

LOAD_IN_PROGRESS = 14

cluster = Cluster()
for number in 2, 3:
    cluster[number].argv += ["--set", "request.timeout.ms=1000"]
with cluster:
    os.mkdir(cluster[1].path("topics/t"))
    os.mkdir(cluster[1].path("groups/g"))
    cluster.wait_in_sync("__consumer_offsets")
    coordinator = int(cluster[1].status("__consumer_offsets")[0]["leader"])
    survivor = cluster[coordinator % 3 + 1]
    request = short(b"g") + array(short(b"t") + array(*(pack("i", p) for p in range(100))))
    with Kafka(mount=survivor.mnt) as kafka:
        wait_until(lambda: error_at(kafka.ask(9, 2, request), -2) == 0, 20, "a response")
        kill_together(*(node for node in cluster if node is not survivor))
        assert_eq(LOAD_IN_PROGRESS, error_at(kafka.ask(9, 2, request), -2))
