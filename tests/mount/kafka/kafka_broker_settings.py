#!/usr/bin/env python3
# flags: slow timeout=180
# Dynamic broker settings override the static ones, take effect on every broker and client-only
# mount, and survive a restart. A topic's own setting wins, and internal topics are not affected.
import contextlib
import errno
import os

from clients import Kafka
from kafka_administration import (
    BAD_REQUEST, BROKER, DEFAULT, DELETE, OF_ALL_BROKERS, OF_BROKER, SET, STATIC, Administrator)
from t import assert_eq, wait_until
from three import Cluster, Mount

SIZE = "message.max.bytes"
NEVER = str(2**63 - 1)


def change(resource, settings):
    assert_eq(0, client.alter(resource, *[
        (name, DELETE if value is None else SET, value) for name, value in settings.items()],
        kind=BROKER))
    cluster.converge()


def accepts(node, name, size):
    try:
        node.append(f"topics/{name}/0", b"x" * size + b"\n")
    except OSError as error:
        assert_eq(errno.EMSGSIZE, error.errno)
        return False
    return True


def check_limits(*limits):
    for node, limit in zip(cluster, limits, strict=True):
        got = [accepts(node, "t", limit - 1), accepts(node, "t", limit + 1),
               accepts(node, "own", 4000)]
        assert_eq([True, False, True], got, f"broker {node.number}")


def check_overrides():
    check_limits(1000, 2000, 2000)
    for node in cluster:
        assert_eq(b"broker=all message.max.bytes=2000\nbroker=1 message.max.bytes=1000\n",
                  node.read("cluster/overrides"))
    assert_eq([(SIZE, "1000", OF_BROKER), (SIZE, "2000", OF_ALL_BROKERS), (SIZE, "3000", STATIC),
               (SIZE, "1048588", DEFAULT)], client.synonyms("t", "max.message.bytes"))


def check_retention():
    """An existing topic follows the new default on every replica."""
    assert_eq(0, client.create("old", settings={"segment.bytes": "1024"}))
    for _ in range(4):
        assert accepts(cluster[1], "old", 900)
    change("", {"log.retention.ms": "1"})
    for node in cluster:
        wait_until(lambda node=node: node.status("old")[0]["start"] != "0", 30, "retention has run")
    change("", {"log.retention.ms": None})


def check_cleaner():
    """The static interval is endless, so only the dynamic one starts a compaction."""
    assert_eq(0, client.create("keyed", settings={"segment.bytes": "1024"}))
    change("", {"log.cleanup.policy": "compact"})
    for _ in range(4):
        cluster[2].append("topics/keyed/by-key/k", b"x" * 900 + b"\n")
    change("", {"log.cleaner.backoff.ms": "20"})
    for node in cluster:
        wait_until(lambda node=node: int(node.status("keyed")[0].get("cleaned", 0)), 60,
                   "compaction has run")


OPTIONS = [word for setting in (
    f"{SIZE}=3000", "log.retention.hours=-1", "log.retention.check.interval.ms=20",
    f"log.cleaner.backoff.ms={NEVER}", "request.timeout.ms=5000", "offsets.topic.num.partitions=1")
    for word in ("--set", setting)]

with Cluster(*OPTIONS) as cluster, contextlib.ExitStack() as stack:
    client = Administrator(stack.enter_context(Kafka(mount=cluster[1].mnt)).port)
    assert_eq([0, 0], [client.create("t"), client.create("own", settings={
        "max.message.bytes": "5000"})])
    os.mkdir(cluster[1].path("groups/g"))
    cluster.converge()
    check_limits(3000, 3000, 3000)
    change("1", {SIZE: "1000"})
    change("", {SIZE: "2000"})
    assert_eq(0, client.alter("", (SIZE, SET, "5"), kind=BROKER, dry=True))
    for resource, name, value in (("", "log.retention.hours", "1"), ("", "log.roll.ms", "0"),
                                  ("1", "log.cleanup.policy", "compact"),
                                  ("1", "log.retention.ms", "1"),
                                  ("", "delete.topic.enable", "true")):
        assert_eq(BAD_REQUEST, client.alter(resource, (SIZE, SET, "5"), (name, SET, value),
                                            kind=BROKER), name)
    check_overrides()
    assert b"max.message.bytes=3000\n" in cluster[1].read("topics/__consumer_offsets/config")
    assert_eq("3000", client.describe("__consumer_offsets")["max.message.bytes"].value)

    stack.close()
    for node in cluster:
        node.stop()
    for node in cluster:
        node.start()
    for node in cluster:
        node.wait_ready()
    for name in ("t", "own"):
        cluster.wait_in_sync(name)
    client = Administrator(stack.enter_context(Kafka(mount=cluster[1].mnt)).port)
    check_overrides()
    # A client-only mount starts from a snapshot.
    with Mount("client", [cluster[1].port]) as mount:
        assert_eq([True, False], [accepts(mount, "t", 1999), accepts(mount, "t", 2001)])

    change("1", {SIZE: None})
    check_limits(2000, 2000, 2000)
    assert_eq(0, client.replace("", {}, kind=BROKER))
    cluster.converge()
    check_limits(3000, 3000, 3000)
    assert_eq(b"", cluster[2].read("cluster/overrides"))
    check_retention()
    check_cleaner()
