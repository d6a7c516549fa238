#!/usr/bin/env python3
# flags: timeout=120
# A group member gets a partition only after the previous owner's transaction has ended, so the
# state that it restores matches its offset (KAFKA-10167). The transaction is aborted if that owner
# has left, also after a restart and with spread coordinators. Other transactions can still commit.
import os
from concurrent.futures import ThreadPoolExecutor

from clients import FENCED, OLD_EPOCH, Kafka
from kafka_group_client import GroupClient, Subscriber, assignment, subscription
from kafka_wire import Transactional, settled
from t import Broker, assert_eq, make_topic, read, wait_until
from three import Cluster

ABORTABLE = 120
READS_T = subscription(["t"]), assignment(["t"])


def stage(group: str, **member) -> Transactional:
    c = GroupClient(kafka.port)
    wait_until(lambda: not c.call("InitProducerId", 0, TransactionalId=group,
                                  TransactionTimeoutMs=600000)["ErrorCode"], 60)
    p = Transactional(c, group.encode(), 600000)
    assert_eq((0, 0), (settled(p.begin), settled(lambda: p.produce(0, group.encode()))))
    assert_eq([0], c.commit_in(p, group, "t", (0, 0, -1, ""), **member))
    return p


def connect(group: str) -> GroupClient:
    c = GroupClient(kafka.port)
    wait_until(lambda: isinstance(c.fetch(group, "t"), list), 60, "the group has a coordinator")
    return c


def check_replaced(group: str, fault=lambda: None) -> None:
    old = connect(group).lead(group, *READS_T)
    p = stage(group, **old)
    fault()
    c = p.via = connect(group)
    c.lead(group, *READS_T, old["member"])
    assert_eq([88], c.fetch(group, "t", is_stable=True), "its own rebalance aborts nothing")
    assert_eq(0, c.call("LeaveGroup", 0, GroupId=group, MemberId=old["member"])["ErrorCode"])
    c.lead(group, *READS_T)
    assert_eq([(0, -1, -1, "")], c.fetch(group, "t", is_stable=True))
    assert_eq(FENCED, settled(p.commit_v4))


def check_without_member() -> None:
    p = stage("manual")
    connect("manual").lead("manual", *READS_T)
    assert_eq(0, settled(p.commit))


def check_live_owner() -> None:
    def succeed() -> bytes:
        other.lead("live", *READS_T, new)
        return bytes(read("t/0"))

    c, other = connect("live"), connect("live")
    old = c.lead("live", *READS_T)
    p = stage("live", **old)
    new = other.join("live", READS_T[0])["MemberId"]
    with ThreadPoolExecutor() as pool:
        restored = pool.submit(succeed)
        wait_until(lambda: c.heartbeat("live", **old))
        generation = c.join("live", READS_T[0], MemberId=old["member"])["GenerationId"]
        c.call("SyncGroup", 0, GroupId="live", GenerationId=generation, MemberId=old["member"],
               Assignments=[{"MemberId": new, "Assignment": READS_T[1]}])
        assert_eq((0, 0), (p.produce(1, b"last"), settled(p.commit)))
        assert restored.result().endswith(b"live\nlast\n")


def check_subscribers(group: str) -> None:
    c = connect(group)
    old = Subscriber(c, group, SubscribedTopicNames=["t"])
    old.wait_for("t")
    p = stage(group, **old.who())
    assert_eq(0, old.beat(SubscribedTopicNames=[]))
    old.wait_for()
    new = Subscriber(c, group, SubscribedTopicNames=["t"])
    assert_eq((0, []), (new.beat(), new.owned), "the live owner's transaction is open")
    assert_eq(0, settled(p.commit))
    new.wait_for("t")
    p = stage(group, **new.who())
    assert_eq((0, 0), (new.beat(MemberEpoch=-1), old.beat(SubscribedTopicNames=["t"])))
    old.wait_for("t")
    assert_eq(FENCED, settled(p.commit_v4))


def check_streams_is_fenced() -> None:
    """Streams would shut down after the abortable error that other clients get."""
    member = connect("app").lead("app", *READS_T)
    p = stage("app", **member)
    one.append("transactions/app/control", b"abort\n")
    assert_eq(ABORTABLE, settled(p.commit_v4))
    p.via.client_id = b"app-StreamThread-1-producer"
    assert_eq(OLD_EPOCH, settled(lambda: p.produce(1, b"x")))
    assert_eq(OLD_EPOCH, settled(lambda: p.via.call(
        "TxnOffsetCommit", 4, TransactionalId=p.name, ProducerId=p.id, ProducerEpoch=p.epoch,
        GroupId="app", MemberId=member["member"], GenerationId=member["generation"],
        Topics=[{"Name": "t", "Partitions": [{}]}])["Topics"][0]["Partitions"][0]["ErrorCode"]))
    assert_eq(FENCED, settled(p.commit_v4))


def crash() -> None:
    broker.kill()
    broker.start()


def reload_all() -> None:
    for node in cluster:
        node.reload()


NO_DELAY = "--set", "group.initial.rebalance.delay.ms=0"
with Broker(*NO_DELAY) as broker, Kafka() as kafka:
    make_topic("t")
    check_replaced("plain")
    check_replaced("crash", crash)
    check_without_member()
    check_live_owner()
    check_subscribers("subscribers")
with Cluster(*NO_DELAY) as cluster, Kafka(mount=cluster[1].mnt) as kafka:
    one = cluster[1]
    os.mkdir(one.path("topics/t"))
    check_replaced("cluster")
    one.append("cluster/control", b"spread\n")
    wait_until(lambda: len({p["leader"] for p in one.status("__consumer_offsets")}) == 3, 60)
    check_replaced("spread", reload_all)
    check_subscribers("subscribers")
    check_streams_is_fenced()
