#!/usr/bin/env python3
# flags: quick
# CreateTopics, DeleteTopics and CreatePartitions give Kafka's error codes on a single broker, and a
# dry run gives the same result as a change.
import os
import uuid

from clients import Kafka, short
from kafka_administration import (
    BAD_ASSIGNMENT, BAD_CONFIG, BAD_FACTOR, BAD_PARTITIONS, BAD_REQUEST, CLUSTER_DENIED, EXISTS,
    INVALID_TOPIC, NOT_MOVING, NOT_NEEDED, OWN, PREFERRED, TOPIC_DENIED, UNKNOWN_ID, UNKNOWN_TOPIC,
    Administrator, new_topic)
from kafka_wire import array, pack
from t import CASE_DIR, Broker, assert_eq, assert_errno, read, skip, topic

REJECTED = (
    (EXISTS, new_topic("a.b", 0)), (INVALID_TOPIC, new_topic("a_b")),
    (INVALID_TOPIC, new_topic("a\ncreate b")), (BAD_REQUEST, new_topic("__cluster_metadata")),
    (BAD_PARTITIONS, new_topic("n", 0)), (BAD_PARTITIONS, new_topic("n", -2)),
    (BAD_PARTITIONS, new_topic("n", 65537)), (BAD_FACTOR, new_topic("n", 1, 0)),
    (BAD_FACTOR, new_topic("n", 1, 2)), (BAD_FACTOR, new_topic("n", 1, 6)),
    (BAD_CONFIG, new_topic("n", settings={"retention.ms": None})),
    (BAD_CONFIG, new_topic("n", settings={"schema": "missing"})),
    (BAD_REQUEST, new_topic("n", 1, -1, [(0, [1])])),
    *((BAD_ASSIGNMENT, new_topic("n", replicas=replicas)) for replicas in (
        [(0, [2])], [(0, [])], [(0, [1, 1])], [(0, [-1])], [(1, [1])], [(0, [1]), (0, [1])])))


def names():
    return sorted(name for name in os.listdir(topic("")) if not name.startswith("__"))


def check_creation(client):
    wanted = new_topic("a.b", replicas=[(1, [1]), (0, [1])], settings={"segment.ms": "5"})
    for dry in (True, False):
        assert_eq([], names())
        (made,) = client.create_all(wanted, dry=dry)
        assert_eq((0, 2, 1), (made.error_code, made.num_partitions, made.replication_factor))
        assert_eq({"segment.ms": "5"},
                  {c.name: c.value for c in made.configs if c.config_source == OWN})
    for dry in (True, False):
        for error, request in REJECTED:
            assert_eq(error, client.create_all(request, dry=dry)[0].error_code, str(request))
        twice = client.create_all(new_topic("n"), new_topic("n"), dry=dry, version=2)
        assert_eq([BAD_REQUEST], [t.error_code for t in twice])
    assert_eq(["a.b"], names())
    return made.topic_id


def check_growth(client):
    for dry in (True, False):
        assert_eq(BAD_PARTITIONS, client.grow("a.b", 2, dry=dry))
        assert_eq(BAD_PARTITIONS, client.grow("a.b", 65537, dry=dry))
        assert_eq(BAD_ASSIGNMENT, client.grow("a.b", 4, [[1]], dry=dry))
        assert_eq(BAD_ASSIGNMENT, client.grow("a.b", 3, [[2]], dry=dry))
        assert_eq(UNKNOWN_TOPIC, client.grow("missing", 3, dry=dry))
        assert_eq(0, client.grow("a.b", 4, [[1], [1]], dry=dry))
        assert_eq(2 if dry else 4, len(read("a.b/status").splitlines()))


def check_replicas(client, user):
    assert_eq({("a.b", 0): NOT_NEEDED, ("a.b", 4): UNKNOWN_TOPIC},
              client.elect(PREFERRED, "a.b", 0, 4))
    assert_eq([0, BAD_ASSIGNMENT, NOT_MOVING, UNKNOWN_TOPIC],
              client.reassign("a.b", {0: [1], 1: [2], 2: None, 4: [1]}))
    assert_eq({}, client.moves())
    assert_eq(CLUSTER_DENIED, user.elect(PREFERRED))
    assert_eq(CLUSTER_DENIED, user.reassign("a.b", {0: [1]}))


def check_deletion(client, user, topic_id):
    os.chmod(topic("a.b"), 0o777)
    assert_eq(TOPIC_DENIED, user.grow("a.b", 9, dry=True))
    assert_eq(TOPIC_DENIED, user.delete("a.b"))
    assert_eq([TOPIC_DENIED], [t.error_code for t in user.delete_all((None, topic_id))])
    got = client.delete_all(("a.b", topic_id), (None, None), (None, uuid.uuid4()), (None, topic_id))
    assert_eq([("a.b", BAD_REQUEST), (None, BAD_REQUEST), (None, UNKNOWN_ID), ("a.b", 0)],
              [(t.name, t.error_code) for t in got])
    assert_eq([], names())


def check_first_versions(client):
    """Version 1 adds the dry run and the error message. Neither has a throttle time."""
    name = short(b"old")
    request = array(name + pack("ih", 2, 1) + array() + array()) + pack("i", 30000)
    assert_eq(array(name + pack("hh", 0, -1)), client.ask(19, 1, request + b"\1"))
    assert_eq([], names())
    assert_eq(array(name + pack("h", 0)), client.ask(19, 0, request))
    assert_eq(array(name + pack("h", EXISTS)), client.ask(19, 0, request))
    assert_eq(0, client.delete("old"))
    assert_eq(array(name + pack("hh", 0, -1)), client.ask(19, 1, request + b"\0"))
    assert_eq(0, client.delete("old"))


def check_many(client):
    many = [f"t{i}" for i in range(300)]
    assert_eq({0}, {t.error_code for t in client.create_all(*map(new_topic, many), version=4)})
    assert_eq(sorted(many), names())
    assert_eq({0}, {t.error_code for t in client.delete_all(*((name, None) for name in many))})


if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as f:
    f.write("root-token root\nuser-token nobody\n")

with Broker("--set", "auto.create.topics.enable=false"), Kafka("--tokens", "tokens") as kafka:
    root = Administrator(kafka.port, "root", "root-token")
    nobody = Administrator(kafka.port, "nobody", "user-token")
    root.ask(3, 1, array(short(b"misspelled")))  # Metadata
    created = check_creation(root)
    check_growth(root)
    check_replicas(root, nobody)
    check_deletion(root, nobody, created)
    check_first_versions(root)
    check_many(root)

# A default that cannot be met is an error, and is never lowered silently.
with Broker("--set", "default.replication.factor=3"), Kafka() as kafka:
    root = Administrator(kafka.port)
    assert_eq(BAD_FACTOR, root.create("n"))
    assert_errno("EINVAL", os.mkdir, topic("n"))
    assert_eq(0, root.create("n", 1, 1))
