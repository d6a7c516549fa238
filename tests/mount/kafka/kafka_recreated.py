#!/usr/bin/env python3
# A member cannot commit its position in a deleted topic to the new topic of the same name, with
# either group protocol and with or without a transaction.
import os

from clients import Kafka
from kafka_group_checks import ILLEGAL_GENERATION, UNKNOWN_ID, UNKNOWN_MEMBER, UNKNOWN_TOPIC
from kafka_group_client import GroupClient, Subscriber, assignment, subscription
from kafka_wire import Transactional, settled
from t import Broker, append, assert_eq, make_topic, topic

POSITION = (0, 2, -1, "")


def recreate() -> None:
    os.rmdir(topic("t"))
    make_topic("t")
    append("t/0", b"one\ntwo\nthree\n")


def lead(member: str = "", owned: tuple[str, ...] = ()) -> dict:
    return c.lead("classic", subscription(["t", "u"], owned), assignment(["t", "u"]), member)


def assert_fenced(who: dict) -> None:
    assert_eq([(0, -1, -1, "")], c.fetch("classic", "t", is_stable=True))
    assert_eq(UNKNOWN_MEMBER, c.heartbeat("classic", **who))


with Broker(), Kafka() as kafka:
    c = GroupClient(kafka.port)
    producer = Transactional(c, b"p")
    make_topic("t")
    make_topic("u")
    for version in (9, 10):
        leader = lead()
        assert_eq([0], c.commit("classic", "t", POSITION, version=version, **leader))
        recreate()
        assert_eq([0], c.commit("classic", "u", POSITION, version=version, **leader))
        assert_eq([UNKNOWN_TOPIC], c.commit("classic", "t", POSITION, version=version, **leader))
        assert_fenced(leader)

    # A cooperative member keeps its position through a rebalance. An eager one does not.
    leader = lead()
    recreate()
    leader = lead(leader["member"], ("t",))
    assert_eq([UNKNOWN_TOPIC], c.commit("classic", "t", POSITION, **leader))
    assert_fenced(leader)
    leader = lead()
    recreate()
    leader = lead(leader["member"])
    assert_eq([0], c.commit("classic", "t", POSITION, **leader))

    recreate()
    assert_eq([ILLEGAL_GENERATION], c.commit_in(producer, "classic", "t", POSITION, **leader))
    assert_fenced(leader)

    s = Subscriber(c, "consumer", SubscribedTopicNames=["t"])
    s.wait_for("t")
    old_id = c.topic_id("t")
    recreate()
    assert_eq([ILLEGAL_GENERATION], c.commit_in(producer, "consumer", "t", POSITION, **s.who()))
    assert_eq([UNKNOWN_TOPIC], c.commit("consumer", "t", POSITION, version=10, **s.who()))
    assert_eq([UNKNOWN_ID], c.commit("consumer", old_id, POSITION, version=10, **s.who()))
    assert_eq([], c.fetch("consumer"))
    s.wait_for("t")
    assert_eq([0], c.commit_in(producer, "consumer", "t", POSITION, **s.who()))
    assert_eq(0, settled(producer.commit))
    assert_eq([POSITION], c.fetch("consumer", is_stable=True))
