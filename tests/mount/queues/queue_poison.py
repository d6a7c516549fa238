#!/usr/bin/env python3
# flags: slow timeout=120
# A record that fails its whole batch is the only dead letter, for every kind of worker.
from clients import Kafka
from queues import *
from share_client import ACCEPT, RELEASE, Session, ShareClient
from web import Web

GOOD = [f"good{i}" for i in range(23)]


def settle(name, batch):
    values = [record["value"] for record in batch]
    for record in batch:
        ack(name, "release" if "bad" in values else "accept", record)
    return values


def stream():
    with Worker("stream") as w:
        return settle("stream", w.read())


def http():
    response = web.post("consumer-groups/http/receive", {"topic": "t", "max_messages": 32})
    return settle("http", response.json["messages"])


def share():
    batch = session.take(32)
    values = [record.value.decode() for record in batch]
    verb = RELEASE if "bad" in values else ACCEPT
    session.ack(*((r.partition, r.offset, r.offset, verb) for r in batch))
    return values


def only_the_bad_record_dies(name, process_batch):
    done, failed_sizes = [], []
    while {"available", "leased"} & set(depth(name)) or not failed_sizes:
        values = process_batch()
        if "bad" in values:
            failed_sizes.append(len(values))
        else:
            done += values
    assert_eq(sorted(GOOD), sorted(done))
    assert_eq(4, len(failed_sizes))
    assert all(n <= limit for n, limit in zip(failed_sizes, (32, 16, 8, 1), strict=True))
    wait_until(lambda: depth(name) == {"dead_lettered": 1})
    assert_eq(b"bad\n", read(f"{name}.dlq/0"))


def a_busy_partition_does_not_starve_a_last_retry():
    make_topic("busy", 2)
    make_queue("q", "max.deliveries=2")
    append("busy/1", b"retry\n")
    with Worker("q", "busy", "records=10") as w:
        retry = w.take("retry")
        append("busy/0", b"a\n")
        wait_until(w.is_readable)
        ack("q", "release", retry)
        w.take("a")
        append("busy/0", b"b\n")
        w.take("retry")


def a_fetch_does_not_combine_the_last_retries_of_two_topics():
    topics = []
    for name in ("x", "y"):
        make_topic(name)
        append(f"{name}/0", b"retry\n")
        with Worker("q", name) as w:
            ack("q", "release", w.take())
        topics.append({"TopicId": session.client.topic_id(name),
                       "Partitions": [{"PartitionIndex": 0, "Acks": []}]})
    response = session.client.call("ShareFetch", 2, GroupId="q", MemberId="m", Epoch=0,
                                   MaxWaitMs=10000, MaxBytes=1 << 20, MaxRecords=10, Topics=topics)
    assert_eq(1, sum(len(p["Acquired"]) for t in response["Topics"] for p in t["Partitions"]))


with Broker(), Web() as web, Kafka() as kafka:
    make_topic("t", 2)
    append("t/0", "\n".join([GOOD[0], "bad", *GOOD[1:19], ""]).encode())
    append("t/1", "\n".join([*GOOD[19:], ""]).encode())
    session = Session(ShareClient(kafka.port), "share", "m", "t", (0, 1))
    for kind in (stream, http, share):
        make_queue(kind.__name__, "max.deliveries=4", "max.poll.records=32")
        only_the_bad_record_dies(kind.__name__, kind)
    a_busy_partition_does_not_starve_a_last_retry()
    a_fetch_does_not_combine_the_last_retries_of_two_topics()
