#!/usr/bin/env python3
# The group requests check the user's permissions on the group, also if its ID is escaped.
import os

from clients import Kafka
from kafka_group_checks import ALL_OPERATIONS, consumer_group, described
from kafka_group_client import GroupClient, Subscriber
from logins import set_logins
from t import CASE_DIR, Broker, assert_eq, group, make_topic, skip, topic, wait_until

DENIED = 30
TOPIC_DENIED = 29
DESCRIBE_ONLY = 1 << 8 | 1 << 10
OFFSET = (0, 5, -1, "secret")

if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as f:
    f.write("root-token root\nuser-token nobody\n")
with Broker(), Kafka("--tokens", "tokens") as kafka:
    set_logins("open")
    make_topic("t")
    make_topic("u")
    root = GroupClient(kafka.port, "root", "root-token")
    user = GroupClient(kafka.port, "nobody", "user-token")
    assert_eq([0], root.commit("a/b", "u", OFFSET))
    (name,) = os.listdir(group(""))
    member = Subscriber(root, "a/b", SubscribedTopicNames=["t"], InstanceId="i")
    for mode in (0o700, 0o755):
        os.chmod(group(name), mode)
        may_read = mode == 0o755
        assert_eq([DENIED], user.commit("a/b", "u", OFFSET, version=10))
        assert_eq(DENIED, user.delete_offsets("a/b", "u", 0))
        assert_eq(DENIED, user.call("LeaveGroup", 5, GroupId="a/b",
                                    Members=[{"GroupInstanceId": "i"}])["ErrorCode"])
        assert_eq([OFFSET] if may_read else DENIED, user.fetch("a/b", version=10))
        for got in (consumer_group(user, "a/b"), described(user, "a/b")):
            assert_eq((0, 1) if may_read else (DENIED, 0), (got["ErrorCode"], len(got["Members"])))
        assert_eq({"a/b": "Stable"} if may_read else {name: "Unknown"},
                  {g: listed[2] for g, listed in user.listed().items()})
    assert_eq(DESCRIBE_ONLY, described(user, "a/b")["AuthorizedOperations"])
    assert_eq(ALL_OPERATIONS, described(root, "a/b")["AuthorizedOperations"])
    assert_eq(0, member.beat())
    os.chmod(group(name), 0o777)
    assert_eq([0], user.delete_offsets("a/b", "u", 0))

    # A member that loses a topic is told so once, and keeps the others. That also holds when it
    # repeats its subscription, as clients do after any error.
    member = Subscriber(user, "a/b", SubscribedTopicNames=["kept", "lost"])
    for topic_name in "kept", "lost", "new":
        make_topic(topic_name)
        os.chmod(topic(topic_name), 0o700 if topic_name == "new" else 0o755)
    member.wait_for("kept", "lost")
    os.chmod(topic("lost"), 0o700)
    assert_eq(TOPIC_DENIED, wait_until(member.beat))
    assert_eq(0, member.beat(SubscribedTopicNames=["kept", "lost"]))
    member.wait_for("kept")
    assert_eq(TOPIC_DENIED, member.beat(SubscribedTopicNames=["kept", "new"]))
