#!/usr/bin/env python3
# flags: quick
# Kafka clients read back the topic settings that they have set, with Kafka's sources and synonyms.
# Only the owner changes them, and a dry run changes nothing.
import concurrent.futures
import os

from clients import Kafka
from kafka_administration import (
    APPEND, BAD_CONFIG, BAD_REQUEST, BROKER, CLUSTER_DENIED, DEFAULT, DELETE, GROUP, OF_ALL_BROKERS,
    OF_BROKER, OWN, SET, STATIC, SUBTRACT, TOPIC_DENIED, UNKNOWN_TOPIC, Administrator)
from t import CASE_DIR, Broker, append, assert_eq, read, skip, topic, wait_until

POLICY, THROTTLED = "cleanup.policy", "leader.replication.throttled.replicas"
RATE = "leader.replication.throttled.rate"
WANTED = {
    POLICY: "delete,compact", THROTTLED: "0:1,1:2", "compression.type": "gzip",
    "compression.gzip.level": "9", "compression.lz4.level": "17", "file.delete.delay.ms": "60000",
    "flush.messages": "1", "flush.ms": "0", "local.retention.bytes": "5",
    "follower.replication.throttled.replicas": "*", "local.retention.ms": "6",
    "max.message.bytes": "2147483647", "min.cleanable.dirty.ratio": "1.0E-7", "preallocate": "true",
    "remote.log.copy.disable": "true", "remote.log.delete.on.disable": "true",
    "remote.storage.enable": "false", "retention.bytes": "-5", "segment.index.bytes": "4",
    "remote.copy.lag.bytes": "4", "remote.copy.lag.ms": "-1",
    "segment.jitter.ms": "7", "unclean.leader.election.enable": "true"}


def check_values(client):
    assert_eq(0, client.create("t", settings=WANTED))
    assert_eq(WANTED, client.own("t"))
    lines = read("t/config").splitlines()
    for line in (b"compression.type=gzip", b"max.message.bytes=67108864", b"preallocate=true"):
        assert line in lines, line
    assert_eq(0, client.create("u", 1, 1))
    assert_eq({}, client.own("u"))
    assert b"preallocate" not in read("u/config")
    for name, given, reported in (
            (POLICY, " compact , delete,compact", "compact,delete"), (POLICY, "", ""),
            ("retention.ms", " +7 ", "7"), ("preallocate", "TRUE", "true"),
            ("min.cleanable.dirty.ratio", "1", "1.0"),
            ("min.cleanable.dirty.ratio", "1e-2", "0.01"),
            ("compression.type", "producer", "producer"), (THROTTLED, "0:1, 2:3", "0:1,2:3")):
        assert_eq(0, client.alter("u", (name, SET, given)), given)
        assert_eq(reported, client.own("u")[name])
    before = client.own("u")
    for name, value in (
            ("flush.messages", "0"), ("flush.ms", "-1"), ("remote.storage.enable", "true"),
            (POLICY, "none"), (POLICY, "compact,"), ("retention.ms", ""), (THROTTLED, "0:1,*"),
            ("min.cleanable.dirty.ratio", "NaN"), ("compression.gzip.level", "0"), ("none", "1"),
            ("max.decompressed.message.bytes", "1000"),
            ("hot.keys", "a\rretention.ms=0"), ("hot.keys", "a\nretention.ms=0")):
        assert_eq(BAD_CONFIG, client.alter("u", ("segment.ms", SET, "5"), (name, SET, value)), name)
    assert_eq(BAD_CONFIG, client.alter("u", ("min.compaction.lag.ms", SET, "2"),
                                       ("max.compaction.lag.ms", SET, "1")))
    assert_eq(BAD_CONFIG, client.alter("u", ("schema", SET, "missing"), dry=True))
    assert_eq(BAD_REQUEST, client.alter("u", (POLICY, SET, None)))
    assert_eq(BAD_REQUEST, client.alter("u", (POLICY, DELETE, None), (POLICY, SET, "delete")))
    assert_eq(0, client.alter("u", ("segment.ms", SET, "5"), dry=True))
    assert_eq(0, client.replace("u", {}, dry=True))
    assert_eq(before, client.own("u"))
    assert_eq(UNKNOWN_TOPIC, client.alter("missing", ("segment.ms", SET, "5")))
    # AlterConfigs resets what it does not name, except for settings that Kafka lacks.
    append("u/config", b"acks=1\n")
    assert_eq(0, client.replace("u", {"segment.ms": "5000"}, version=0))
    assert_eq({"acks": "1", "segment.ms": "5000"}, client.own("u"))


def check_lists(client, port):
    assert_eq(0, client.create("lists"))
    for operation, value, result in ((APPEND, "compact", "delete,compact"),
                                     (SUBTRACT, "delete", "compact"), (SUBTRACT, "compact", "")):
        assert_eq(0, client.alter("lists", (POLICY, operation, value)))
        assert_eq({POLICY: result}, client.own("lists"))
    assert_eq(BAD_CONFIG, client.alter("lists", ("retention.ms", APPEND, "5")))

    def add(number):
        other = Administrator(port, "root", "root-token")
        return [other.alter("lists", (THROTTLED, APPEND, f"{number}:{i}")) for i in range(4)]

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert_eq([[0] * 4] * 8, list(pool.map(add, range(8))))
    assert_eq(32, len(set(client.own("lists")[THROTTLED].split(","))), "no update is lost")


def check_empty_policy(client):
    """Without a cleanup policy, retention deletes nothing."""
    for name, policy in (("kept", ""), ("lost", "delete")):
        assert_eq(0, client.create(name, settings={
            POLICY: policy, "retention.bytes": "0", "segment.bytes": "1024"}))
        for _ in range(3):
            append(name + "/0", b"x" * 1000 + b"\n")
    wait_until(lambda: b" start=0 " not in read("lost/status"), 20, "retention has run")
    assert b" start=0 " in read("kept/status")


def check_sources(client):
    name = "log.index.interval.bytes"
    inherited = [(name, "100", STATIC), (name, "4096", DEFAULT)]
    assert_eq(inherited, client.synonyms("1", name, BROKER))
    assert_eq(0, client.alter("u", (name[4:], SET, "5")))
    assert_eq([(name[4:], "5", OWN), *inherited], client.synonyms("u", name[4:]))
    assert_eq(STATIC, client.describe("t")[name[4:]].config_source)
    assert_eq([("compression.type", "producer", DEFAULT)], client.synonyms("u", "compression.type"))
    assert_eq("true", client.describe("1", BROKER)["auto.create.topics.enable"].value)
    assert_eq(BAD_REQUEST, client.describe("2", BROKER))
    assert_eq(BAD_REQUEST, client.alter("1", ("num.partitions", SET, "2"), kind=BROKER))
    assert_eq(BAD_CONFIG, client.alter("g", ("a", SET, "2"), kind=GROUP))
    assert RATE not in client.describe("1", BROKER)
    assert_eq(0, client.alter("1", (RATE, SET, "5"), kind=BROKER))
    assert_eq(0, client.alter("", (RATE, SET, "6"), kind=BROKER))
    assert_eq([RATE], list(client.describe("", BROKER)))


def check_permissions(user):
    os.chmod(topic("u"), 0o777)
    os.chmod(topic("lists"), 0o711)
    for dry in (False, True):
        assert_eq(TOPIC_DENIED, user.alter("u", ("segment.ms", SET, "5"), dry=dry))
        assert_eq(TOPIC_DENIED, user.replace("u", {}, dry=dry))
        assert_eq(CLUSTER_DENIED, user.alter("1", (RATE, DELETE, None), kind=BROKER, dry=dry))
    assert_eq(TOPIC_DENIED, user.describe("lists"))
    assert_eq(0, user.create("mine"))
    assert_eq(0, user.alter("mine", ("segment.ms", SET, "5")))


if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as f:
    f.write("root-token root\nuser-token nobody\n")
OPTIONS = ("--set", "log.index.interval.bytes=100", "--set", "log.retention.check.interval.ms=20")

with Broker(*OPTIONS), Kafka("--tokens", "tokens") as kafka:
    root = Administrator(kafka.port, "root", "root-token")
    check_values(root)
    check_lists(root, kafka.port)
    check_empty_policy(root)
    check_sources(root)
    check_permissions(Administrator(kafka.port, "nobody", "user-token"))

with Broker(*OPTIONS), Kafka() as kafka:
    root = Administrator(kafka.port)
    assert_eq(WANTED, root.own("t"))
    assert_eq([(RATE, "5", OF_BROKER), (RATE, "6", OF_ALL_BROKERS)],
              root.synonyms("1", RATE, BROKER))
    assert_eq(0, root.alter("1", (RATE, DELETE, None), kind=BROKER))
    assert_eq([(RATE, "6", OF_ALL_BROKERS)], root.synonyms("1", RATE, BROKER))
