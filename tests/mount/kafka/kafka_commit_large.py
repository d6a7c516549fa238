#!/usr/bin/env python3
# flags: slow timeout=180
# A commit that does not fit into one write is stored completely, and each partition that does not
# exist fails alone. One request can name thousands of partitions or groups.
from clients import Kafka
from kafka_group_checks import UNKNOWN_TOPIC
from kafka_group_client import GroupClient
from t import Broker, assert_eq, make_topic

PARTITIONS = 10000
GROUPS = [f"team/{i}" for i in range(1000)]

with Broker(), Kafka() as kafka:
    make_topic("t", PARTITIONS)
    c = GroupClient(kafka.port)
    good = [(p, p, 1, "x" * (4096 if p < 600 else 1)) for p in range(PARTITIONS)]
    mixed = [(p + PARTITIONS * (p % 97 == 5), *rest) for p, *rest in good]
    assert_eq([UNKNOWN_TOPIC if o[0] >= PARTITIONS else 0 for o in mixed],
              c.commit("g", "t", *mixed))
    assert_eq([o for o in mixed if o[0] < PARTITIONS], c.fetch("g"))
    assert_eq([0] * PARTITIONS, c.commit("g", "t", *good, version=10))
    assert_eq(good, c.fetch("g", "t", range(PARTITIONS), version=10))
    assert_eq([0] * PARTITIONS, c.delete_offsets("g", "t", *range(PARTITIONS)))
    assert_eq([], c.fetch("g"))

    make_topic("u")
    for name in GROUPS:
        assert_eq([0], c.commit(name, "u", (0, 1, -1, "")))
    assert_eq({"g", *GROUPS}, set(c.listed()))
    fetched = c.call("OffsetFetch", 9, Groups=[{"GroupId": g, "Topics": None} for g in GROUPS])
    assert_eq([(g, 1) for g in GROUPS],
              [(g["GroupId"], len(g["Topics"])) for g in fetched["Groups"]])
