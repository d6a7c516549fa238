#!/usr/bin/env python3
# Share groups, request by request: members, sessions, acknowledgments, offsets and settings.
import concurrent.futures
import json
import os

from clients import Kafka, batch_of
from kafka_group_client import subscription
from share_client import (
    ACCEPT,
    GROUP,
    NO_SESSION,
    RECORD_STATE,
    REJECT,
    RELEASE,
    RENEW,
    SESSION_EPOCH,
    Session,
    ShareClient,
)
from t import (
    Broker,
    append,
    assert_eq,
    assert_errno,
    get,
    group,
    make_group,
    make_topic,
    opened,
    put,
    records,
    topic,
    wait_until,
)

UNKNOWN_PARTITION, INCONSISTENT, UNKNOWN_MEMBER, BAD_CONFIG, INVALID = 3, 23, 25, 40, 42
NON_EMPTY, NOT_FOUND, UNKNOWN_ID, FENCED = 68, 69, 100, 110


def start(name, lines=b"", partitions=1, **settings):
    """Creates a topic and a group of that name, and returns a session."""
    make_topic(name, partitions)
    assert_eq(0, c.configure(name, auto_offset_reset="earliest", **settings))
    for partition in range(partitions if lines else 0):
        append(f"{name}/{partition}", lines)
    return Session(c, name, "m", name, range(partitions))


def counts(leased):
    return [(r.offset, r.deliveries) for r in leased]


def members():
    make_topic("t", 2)
    append("t/0", b"old\n")
    joined = c.beat("a b", "m", 0, ["t", "later"])
    assert_eq([{"TopicId": c.topic_id("t"), "Partitions": [0, 1]}],
              joined["Assignment"]["TopicPartitions"])
    assert {"mode=queue", "lease.ms=30000", "max.deliveries=5", "max.leases=2000",
            "redelivery.backoff.ms=0"} <= set(get("a b/config").split())
    assert_eq([], Session(c, "a b", "m", "t").fetch(), "a new group starts at the end")
    assert_eq(None, c.beat("a b", "m", 1)["Assignment"])
    make_topic("later")
    assert_eq(2, len(c.beat("a b", "m", 1)["Assignment"]["TopicPartitions"]))
    assert_eq([FENCED, UNKNOWN_MEMBER],
              [c.beat("a b", "m", 9)["ErrorCode"], c.beat("a b", "x", 1)["ErrorCode"]])
    assert_eq(["m"], [m["MemberId"] for m in c.described("a b")["Members"]])
    with opened(group("a b/topics/t"), os.O_RDONLY):
        assert_eq(2, len(c.described("a b")["Members"]), "a file reader is a member")
    assert_eq([("a b", "Stable")], [(g["GroupId"], g["GroupState"]) for g in
                                    c.call("ListGroups", 5, TypesFilter=["share"])["Groups"]])
    assert_eq([NON_EMPTY] * 2, [c.seek("a b", "t", {0: 0}), c.forget("a b", "t")])
    assert_errno("EBUSY", put, "a b/seek", "t 0 0\n")
    assert_eq(-1, c.beat("a b", "m", -1)["MemberEpoch"])
    wait_until(lambda: c.described("a b")["GroupState"] == "Empty")


def other_types():
    assert_eq([0], c.commit("classic", "t", (0, 1, -1, "")))
    assert_eq([NOT_FOUND] * 3, [c.beat("classic", "m", 0, ["t"])["ErrorCode"],
                                c.described("classic")["ErrorCode"],
                                c.configure("classic", delivery_count_limit=2)])
    assert_eq([NOT_FOUND], c.commit("a b", "t", (0, 1, -1, "")))
    assert_eq(NOT_FOUND, c.call("ConsumerGroupHeartbeat", 1, GroupId="a b", MemberId="m",
                                SubscribedTopicNames=["t"], TopicPartitions=[])["ErrorCode"])
    assert_eq(INCONSISTENT, c.call(
        "JoinGroup", 3, GroupId="a b", SessionTimeoutMs=9000, RebalanceTimeoutMs=9000,
        ProtocolType="consumer",
        Protocols=[{"Name": "range", "Metadata": subscription(["t"])}])["ErrorCode"])
    make_group("own", "mode=queue", "max.deliveries=9")
    before = get("own/config")
    assert_eq(0, c.beat("own", "m", 0, ["t"])["ErrorCode"])
    assert_eq(before, get("own/config"), "an existing queue keeps its settings")


def acknowledgments():
    s = start("acks", b"a\nb\nc\nd\n", delivery_count_limit=2)
    assert_eq([b"a", b"b", b"c"], [r.value for r in s.take(3, Mode=1)])
    assert_eq({0: 0}, s.ack((0, 0, 2, RENEW), IsRenewAck=True))
    for bad in ((0, 0, 2, RENEW), (0, 0, 2, 1, 1), (0, 2, 1, 1), (0, -1, 0, 1), (0, 0, 0, 9)):
        assert_eq({0: INVALID}, s.ack(bad), bad)
    assert_eq({0: RECORD_STATE}, s.ack((0, 2, 3, ACCEPT)), "offset 3 is not leased")
    assert_eq([(1, 2)], counts(s.fetch(acks=[(0, 0, 2, ACCEPT, RELEASE, REJECT)])),
              "the last retry is alone")
    assert_eq([(3, 1)], counts(s.fetch()))
    assert_eq({0: 0}, s.ack((0, 1, 1, RELEASE), (0, 3, 3, ACCEPT), version=1))
    wait_until(lambda: c.starts("acks") == {("acks", 0): (4, 0)})
    assert_eq(["c", "b"], [r["value"] for r in records("acks.dlq/all.json")])


def expiry():
    s = start("expiry", b"a\n", 2, record_lock_duration_ms=20)
    other = Session(c, "expiry", "other", "expiry")
    s.partitions = [0]
    assert_eq(([(0, 1)], 20), (counts(s.take()), s.response["LockMs"]))
    assert_eq(0, c.configure("expiry", record_lock_duration_ms=None))
    assert_eq([(0, 2)], counts(other.take()))
    s.partitions, s.epoch = [1], 0
    assert_eq([1], [r.partition for r in s.take()])
    assert_eq({0: RECORD_STATE, 1: 0}, s.ack((0, 0, 0, ACCEPT), (1, 0, 0, ACCEPT)))
    assert_eq({("expiry", 0): (0, 1), ("expiry", 1): (1, 0)}, c.starts("expiry"))


def sessions():
    s = start("sessions", b"a\n", record_lock_duration_ms=600000)
    assert_eq([NO_SESSION, SESSION_EPOCH], [s.ack(Epoch=1), s.ack(Epoch=0)])
    assert_eq([(0, 1)], counts(s.take()))
    assert_eq(SESSION_EPOCH, s.ack(Epoch=7))
    assert_eq([{}, NO_SESSION], [s.ack(Epoch=-1), s.ack(Epoch=-1)])
    s = Session(ShareClient(kafka.port), "sessions", "m", "sessions")
    assert_eq([(0, 2)], counts(s.take()), "closing the session releases the record")
    # The connection closes while a fetch waits.
    s.client.receive = s.client.close
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(s.fetch, MaxWaitMs=600000).exception()
        s = Session(ShareClient(kafka.port), "sessions", "next", "sessions", (0, 5))
        assert_eq([(0, 3)], counts(s.take()))
        assert_eq(UNKNOWN_PARTITION, s.errors()[5])
        s.fetch(Forgotten=[{"TopicId": s.topic_id, "Partitions": [5]}])
        waiting = pool.submit(s.fetch, MaxWaitMs=600000)
        append("sessions/0", b"b\n")
        assert_eq([(1, 1)], counts(waiting.result()))
    s = Session(c, "sessions", "lost", "sessions")
    s.topic_id = b"\1" * 16
    assert_eq(([], {0: UNKNOWN_ID}), (s.fetch(), s.errors()))


def recreated_topic():
    old = start("again", b"old\n")
    assert_eq([b"old"], [r.value for r in old.take()])
    os.rmdir(topic("again"))
    make_topic("again")
    append("again/0", b"new\n")
    assert_eq([], old.fetch(), "the old ID gets no record of the new topic")
    assert old.ack((0, 0, 0, ACCEPT))[0]
    assert_eq([b"new"], [r.value for r in Session(c, "again", "n", "again").take()])


def shared_with_files():
    s = start("files", b"a\nb\n")
    with opened(group("files/topics/files@commit=next-read.json"), os.O_RDONLY) as fd:
        assert_eq("a", json.loads(os.read(fd, 4096))["value"])
        assert_eq([b"b"], [r.value for r in s.take()])
    assert_eq([(0, 2)], counts(s.take()))


def large_and_compressed():
    s = start("large")
    append("large/config", b"max.message.bytes=4000000\n")
    values = [b"y" * 1100000, b"x" * 5000]
    assert_eq([(0, 0)], kafka.produce(b"large", batch_of(values, compression=1)))
    assert_eq([[v] for v in values], [[r.value for r in s.take(MaxBytes=1)] for _ in values])


def broker_restart():
    s = start("restart", b"a\nb\n")
    assert_eq(0, c.beat("restart", "m", 0, ["restart"])["ErrorCode"])
    assert_eq(([(0, 1), (1, 1)], {0: 0}), (counts(s.take()), s.ack((0, 0, 0, ACCEPT))))
    broker.restart()
    assert_eq({0: 0}, s.ack((0, 1, 1, RELEASE)))
    assert_eq({0: RECORD_STATE}, s.ack((0, 1, 1, ACCEPT)))
    assert_eq([(1, 2)], counts(s.take()))
    assert_eq(0, c.beat("restart", "m", 1)["ErrorCode"])
    assert_errno("EBUSY", put, "restart/seek", "restart 0 0\n")


def offsets():
    s = start("offsets", b"a\nb\nc\n", 2)
    assert_eq([0, 0, UNKNOWN_PARTITION], c.seek("offsets", "offsets", {0: 2, 1: 3, 2: 0}))
    assert_eq({("offsets", 0): (2, 1), ("offsets", 1): (3, 0)}, c.starts("offsets"))
    assert_eq([(0, 2, 1, b"c")], s.take())
    s.ack(Epoch=-1)
    assert_eq([0, UNKNOWN_PARTITION], [c.forget("offsets", "offsets") for _ in range(2)])
    assert_eq({}, c.starts("offsets"))
    assert_eq(0, c.call("DeleteGroups", 2, GroupsNames=["offsets"])["Results"][0]["ErrorCode"])


def settings():
    for bad in ({"auto_offset_reset": "latest\nmode=group"}, {"record_lock_duration_ms": 0},
                {"delivery_count_limit": "-1"}, {"heartbeat_interval_ms": 0}, {"none": 1}):
        assert_eq(BAD_CONFIG, c.configure("unset", **bad), bad)
    assert not os.path.exists(group("unset"))
    results = c.call("DescribeConfigs", 4, Resources=[
        {"ResourceType": 2, "ResourceName": "t", "ConfigurationKeys": ["num.partitions"]},
        {"ResourceType": GROUP, "ResourceName": "own",
         "ConfigurationKeys": ["share.delivery.count.limit"]}])["Results"]
    assert_eq({"t": ["2"], "own": ["9"]},
              {r["ResourceName"]: [s["Value"] for s in r["Configs"]] for r in results})


with Broker() as broker, Kafka() as kafka:
    c = ShareClient(kafka.port)
    for check in (members, other_types, acknowledgments, expiry, sessions, recreated_topic,
                  shared_with_files, large_and_compressed, offsets, settings, broker_restart):
        check()
