#!/usr/bin/env python3
# flags: slow waits timeout=180
# A live group migrates from the classic protocol to the consumer protocol and back, one member at a
# time. No partition has two owners, and every record is delivered once. The first members start
# within group.initial.rebalance.delay.ms, so they share one rebalance.
from clients import Kafka
from kafka_group_client import GroupClient
from t import Broker, append, assert_eq, make_topic, wait_until

import confluent_kafka

PARTS = 6


class Group:
    def __init__(self, strategy: str) -> None:
        self.name = strategy
        self.members: list[confluent_kafka.Consumer] = []
        self.owners: dict[int, confluent_kafka.Consumer] = {}
        self.values: list[int] = []
        self.revoked = 0

    def add(self, protocol: str) -> None:
        classic = {"partition.assignment.strategy": self.name, "heartbeat.interval.ms": 100}
        c = confluent_kafka.Consumer({
            "bootstrap.servers": kafka.address, "group.id": self.name, "group.protocol": protocol,
            "auto.offset.reset": "earliest", "fetch.wait.max.ms": 50,
            **(classic if protocol == "classic" else {})})
        c.subscribe(["t"], self.on_assign, self.on_revoke, self.on_lost)
        self.members.append(c)

    def on_assign(self, c, parts) -> None:
        for p in parts:
            assert self.owners.setdefault(p.partition, c) is c, f"{p} has two owners"

    def on_revoke(self, c, parts) -> None:
        self.revoked += len(parts)
        for p in parts:
            assert self.owners.pop(p.partition) is c

    def on_lost(self, _, parts) -> None:
        raise AssertionError(f"a member has lost {parts}")

    def poll(self) -> bool:
        """Returns whether the partitions are spread evenly."""
        for c in self.members:
            while (message := c.poll(0)) is not None:
                assert not message.error(), message.error()
                self.values.append(int(message.value()))
        return all(list(self.owners.values()).count(c) == PARTS // len(self.members)
                   for c in self.members)


def settle(kind: str) -> None:
    wait_until(lambda: sum(g.poll() for g in groups) == len(groups), 60, "the groups are balanced")
    for part in range(PARTS):
        append(f"t/{part}", b"%d\n" % len(written))
        written.append(len(written))
    for g in groups:
        wait_until(lambda g=g: g.poll() and set(g.values) == set(written), 60, "all is delivered")
        assert_eq(written, sorted(g.values))
        assert_eq(kind, admin.listed()[g.name][0])


with Broker("--set", "group.initial.rebalance.delay.ms=2000"), Kafka() as kafka:
    make_topic("t", PARTS)
    admin = GroupClient(kafka.port)
    groups = [Group("range"), Group("cooperative-sticky")]
    written: list[int] = []
    for each in groups * 2:
        each.add("classic")
    settle("classic")
    assert_eq([0, 0], [g.revoked for g in groups])
    before = "classic"
    # After a second rebalance, librdkafka's sticky assignor adds data to the assignments.
    for protocol, result in (("classic", "classic"),
                             ("consumer", "consumer"), ("consumer", "consumer"),
                             ("classic", "consumer"), ("classic", "classic")):
        for each in groups:
            each.add(protocol)
        settle("consumer" if "consumer" in (protocol, before) else "classic")
        for each in groups:
            each.members.pop(0).close()
        settle(result)
        before = result
    for each in groups:
        for member in each.members:
            member.close()
