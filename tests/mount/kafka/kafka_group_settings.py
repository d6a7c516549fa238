#!/usr/bin/env python3
# Kafka's admin requests set a group's session timeout and heartbeat interval, and can forbid the
# renewal of locks. The settings reach live members, and survive a restart. Broker settings limit
# the size of a group.
import os

from clients import Kafka
from kafka_group_client import Subscriber, assignment, subscription
from share_client import ACCEPT, GROUP, RECORD_STATE, RENEW, Session, ShareClient
from t import Broker, append, assert_eq, get, group, make_topic, put, wait_until

SESSION, INTERVAL = "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"
INVALID_CONFIG, FROM_DEFAULT, FROM_GROUP, FULL = 40, 5, 8, 81


def alter(name: str, value, **more) -> tuple[int, str]:
    (result,) = c.call("IncrementalAlterConfigs", 1, **more, Resources=[{
        "ResourceType": GROUP, "ResourceName": "g",
        "Configs": [{"Name": name, "ConfigOperation": int(value is None), "Value": value}]},
    ])["Responses"]
    return result["ErrorCode"], result["ErrorMessage"]


def sources(name: str) -> list[tuple[str, int]]:
    (result,) = c.call("DescribeConfigs", 4, IncludeSynonyms=True, Resources=[
        {"ResourceType": GROUP, "ResourceName": "g", "ConfigurationKeys": [name]}])["Results"]
    return [(s["Value"], s["Source"]) for s in result["Configs"][0]["Synonyms"]]


def interval_of(m: Subscriber) -> int:
    return c.call("ConsumerGroupHeartbeat", 1, GroupId="g", MemberId=m.id, MemberEpoch=m.epoch,
                  RebalanceTimeoutMs=-1)["HeartbeatIntervalMs"]


def check_rejected() -> None:
    for name, value in ((SESSION, "99"), (SESSION, "x"), (INTERVAL, "0"), ("no.such", "1"),
                        ("consumer.assignment.interval.ms", "-1"),
                        ("share.renew.acknowledge.enable", "latest")):
        error, message = alter(name, value)
        assert error == INVALID_CONFIG and name in message, (name, error, message)
    assert_eq([(0, None)] * 2, [alter(SESSION, None), alter(SESSION, "500", ValidateOnly=True)])
    assert not os.path.exists(group("g"))


def check_consumers() -> None:
    assert_eq([(0, None)] * 2, [alter(SESSION, "10m"), alter(INTERVAL, "7000")])
    assert f"{SESSION}=600000" in get("g/config")
    broker.restart()
    assert_eq([("600000", FROM_GROUP), ("45000", FROM_DEFAULT)], sources(SESSION))
    old = Subscriber(c, "g", SubscribedTopicNames=["t"])
    old.wait_for("t")
    assert_eq(7000, interval_of(old))
    put("g/config", f"{SESSION}=200\n")
    assert_eq(100, interval_of(old), "the interval is at most half of the timeout")
    wait_until(lambda: "Empty" in c.listed()["g"], 30, "the member expires")
    assert_eq((0, None), alter(SESSION, None))
    assert_eq([("45000", FROM_DEFAULT)], sources(SESSION))


def check_share_consumers() -> None:
    assert_eq(0, c.configure("s", auto_offset_reset="earliest", renew_acknowledge_enable="false",
                             heartbeat_interval_ms=3000, record_lock_duration_ms=600000))
    assert_eq(3000, c.beat("s", "m", 0, ["t"])["IntervalMs"])
    append("t/0", b"a\n")
    s = Session(c, "s", "m", "t")
    s.take()
    assert_eq({0: RECORD_STATE}, s.ack((0, 0, 0, RENEW), IsRenewAck=True))
    assert_eq({0: 0}, s.ack((0, 0, 0, ACCEPT)))
    assert_eq(0, c.configure("s", session_timeout_ms=200))
    c.beat("s", "m", 1)
    wait_until(lambda: not c.described("s")["Members"], 30, "the member expires")


def check_sizes() -> None:
    c.lead("classic", subscription(["t"]), assignment(["t"]))
    assert_eq(FULL, c.join("classic", subscription(["t"]), 3)["ErrorCode"])
    m, _ = (Subscriber(c, "consumer", SubscribedTopicNames=["t"]) for _ in range(2))
    assert_eq([FULL, 0], [m.beat(MemberId=name, MemberEpoch=0, TopicPartitions=[],
                                 SubscribedTopicNames=["t"]) for name in ("third", m.id)])
    assert_eq([0, 0, 0, FULL, 0], [c.beat("share", n, 0, ["t"])["ErrorCode"] for n in "abcda"])


with Broker("--set", "group.max.size=1", "--set", "group.consumer.max.size=2",
            "--set", "group.share.max.size=3") as broker, Kafka() as kafka:
    make_topic("t")
    c = ShareClient(kafka.port)
    check_rejected()
    check_consumers()
    check_share_consumers()
    check_sizes()
