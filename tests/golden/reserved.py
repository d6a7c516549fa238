#!/usr/bin/env python3
# Users' topics from release 29e0ce5 stay ordinary topics although later internal topics have their
# names, and the internal topics of release a5058bed stay internal. lib/make_reserved.py describes
# the directories.
import os
import shutil
import tarfile

from clients import Kafka
from kafka_wire import Connection, Transactional, settled
from t import (
    CASE_DIR,
    DATA,
    MNT,
    TOPICFS,
    Broker,
    append,
    assert_eq,
    assert_errno,
    configure,
    errors_lines,
    get,
    read,
    run,
    topic,
)
from web import Web

DATA_TOPIC, SHARDS = "__topicfs_transaction_data", "__topicfs_producers"
LARGE = b"x" * 400_000  # is staged in the data topic


def start(name: str) -> Broker:
    shutil.rmtree(DATA, ignore_errors=True)
    shutil.copytree(f"{CASE_DIR}/golden/{name}", DATA)
    return Broker("--set", "journal.bytes=0")


def commit_across_a_reload(name: str) -> None:
    before = read(name + "/0")
    with Kafka() as kafka:
        p = Transactional(Connection(kafka.port), b"p")
        assert_eq([0, 0], [p.begin(), p.produce(0, LARGE, topic=name.encode())])
        run(TOPICFS, "reload", MNT)
        p.via = Connection(kafka.port)
        assert_eq(0, settled(p.commit))
    assert before + LARGE + b"\n" == read(name + "/0")


def listed() -> list[str]:
    with Web() as web:
        return [t["topic"] for t in web.get("topics").json["topics"]]


def check_users_topics() -> None:
    assert "dlq=" + SHARDS in get("g/config")
    for name in (DATA_TOPIC, SHARDS):
        assert_eq(b"old\n", read(name + "/0"))
        configure(name, "num.partitions=3")
        append(name + "/2", b"new\n")
    append(SHARDS + "/producers/a", b"once\n")
    commit_across_a_reload(DATA_TOPIC)
    (internal,) = (name for name in os.listdir(topic("")) if name.startswith(DATA_TOPIC + "-"))
    assert os.stat(topic(internal + "/0")).st_size >= len(LARGE)
    assert_errno("EPERM", os.rmdir, topic(internal))
    assert_eq([SHARDS, DATA_TOPIC, "t"], listed())
    assert_eq(5, os.stat(topic(SHARDS + "/producers/a")).st_size)
    for name in (DATA_TOPIC, SHARDS):
        assert_eq(b"new\n", read(name + "/2"))
        os.rmdir(topic(name))
    commit_across_a_reload("t")


def check_internal_topic() -> None:
    commit_across_a_reload("t")
    assert_eq([DATA_TOPIC], [name for name in os.listdir(topic("")) if DATA_TOPIC in name])
    assert_errno("EPERM", os.rmdir, topic(DATA_TOPIC))
    assert DATA_TOPIC not in listed()


with tarfile.open(os.environ["SOURCE"] + "/tests/golden/reserved.tar.xz") as archive:
    archive.extractall(CASE_DIR + "/golden")
for directory, check in (
    ("log", check_users_topics),
    ("snapshot", check_users_topics),
    ("internal", check_internal_topic),
    ("skipped", check_internal_topic),
):
    with start(directory):
        check()
        assert_eq([], errors_lines("belongs to no partition"))
    run(TOPICFS, "verify", DATA, cwd="/")
