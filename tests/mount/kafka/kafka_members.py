#!/usr/bin/env python3
# The broker keeps the members of Kafka groups through a restart or a kill of itself and of the
# gateway. It alone decides whether a member may commit, whichever gateway the request has used.
import contextlib
import os

from clients import Kafka
from kafka_group_checks import (ILLEGAL_GENERATION, NON_EMPTY, UNKNOWN_MEMBER, consumer_group,
                                described)
from kafka_group_client import GroupClient, Subscriber, assignment, subscription
from kafka_wire import Transactional, settled
from t import Broker, assert_eq, assert_errno, group, make_topic, state

FENCED_INSTANCE = 82


def at(offset: int) -> tuple:
    return 0, offset, -1, ""


def lead(via: GroupClient, name: str, member: str = "", **more) -> dict:
    return via.lead(name, subscription(["t"]), assignment(["t"]), member, **more)


def descriptions() -> list[dict]:
    return [described(c, "classic"), described(c, "static"), consumer_group(c, "consumer")]


with Broker() as broker, contextlib.ExitStack() as gateways:
    make_topic("t")
    c = GroupClient(gateways.enter_context(Kafka()).port)
    members = {"classic": lead(c, "classic"), "static": lead(c, "static", GroupInstanceId="i")}
    subscriber = Subscriber(c, "consumer", SubscribedTopicNames=["t"])
    subscriber.wait_for("t")
    members["consumer"] = subscriber.who()
    before = descriptions()
    assert_eq(["127.0.0.1"] * 3, [d["Members"][0]["ClientHost"] for d in before])
    for offset, stop in enumerate((broker.stop, broker.kill)):
        gateways.close()
        stop()
        broker.start()
        c = subscriber.via = GroupClient(gateways.enter_context(Kafka()).port)
        assert_eq(before, descriptions())
        assert_errno("EBUSY", os.open, group("classic/topics/t"), os.O_RDONLY)
        assert_eq((0, members["consumer"]), (subscriber.beat(), subscriber.who()))
        for name, who in members.items():
            assert name == "consumer" or not c.heartbeat(name, **who)
            assert_eq([0], c.commit(name, "t", at(offset), **who))
            assert_eq(NON_EMPTY,
                      c.call("DeleteGroups", 2, GroupsNames=[name])["Results"][0]["ErrorCode"])

    # Everything that ends a membership goes through another gateway than the commits.
    other = GroupClient(gateways.enter_context(Kafka()).port)
    producer = Transactional(c, b"p")
    old = members["classic"]
    new = lead(other, "classic", old["member"])
    assert_eq([ILLEGAL_GENERATION], c.commit_in(producer, "classic", "t", at(7), **old))
    assert_eq([0], c.commit_in(producer, "classic", "t", at(5), **new))
    assert_eq(0, other.call("LeaveGroup", 1, GroupId="classic",
                            MemberId=new["member"])["ErrorCode"])
    assert_eq("Empty", state("classic")["state"])
    assert_eq([UNKNOWN_MEMBER], c.commit_in(producer, "classic", "t", at(7), **new))
    # The transaction can commit until the member has a successor; see kafka_handover.py.
    assert_eq(0, settled(producer.commit))
    lead(other, "classic")
    assert_eq([UNKNOWN_MEMBER], c.commit_in(producer, "classic", "t", at(7), **new))
    assert_eq([at(5)], c.fetch("classic", is_stable=True))
    lead(other, "static", GroupInstanceId="i")
    assert_eq([FENCED_INSTANCE],
              c.commit("static", "t", at(7), GroupInstanceId="i", **members["static"]))
