#!/usr/bin/env python3
# The share group requests check the user's permissions on the group and on the topic.
import os

from clients import Kafka
from logins import set_logins
from share_client import ACCEPT, NO_SESSION, REJECT, Session, ShareClient
from t import CASE_DIR, Broker, append, assert_eq, group, make_topic, skip, topic

TIMED_OUT, TOPIC_DENIED, DENIED = 7, 29, 30

if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as f:
    f.write("root-token root\nuser-token nobody\n")
with Broker(), Kafka("--tokens", "tokens") as kafka:
    set_logins("open")
    make_topic("t")
    append("t/0", b"a\nb\nc\n")
    root = ShareClient(kafka.port, "root", "root-token")
    user = ShareClient(kafka.port, "nobody", "user-token")
    assert_eq(0, root.configure("g", auto_offset_reset="earliest"))
    own, other = Session(root, "g", "m", "t"), Session(user, "g", "m", "t")
    assert_eq([b"a"], [r.value for r in own.take(1)])
    for mode in (0o700, 0o755):
        os.chmod(group("g"), mode)
        assert_eq(([], DENIED), (other.fetch(), other.errors()))
        assert_eq([DENIED] * 5, [user.beat("g", "n", 0, ["t"])["ErrorCode"], other.ack(Epoch=1),
                                 user.seek("g", "t", {0: 3}), user.forget("g", "t"),
                                 user.configure("g", delivery_count_limit=1)])
        assert_eq((0, {("t", 0): (0, 3)}) if mode == 0o755 else (DENIED, DENIED),
                  (user.described("g")["ErrorCode"], user.starts("g")))

    # A user who may consume cannot act as another user's member or session.
    os.chmod(group("g"), 0o777)
    assert_eq(0, root.beat("g", "m", 0, ["t"])["ErrorCode"])
    assert_eq(DENIED, user.beat("g", "m", -1)["ErrorCode"])
    assert_eq(NO_SESSION, other.ack((0, 0, 0, ACCEPT), Epoch=own.epoch))
    assert_eq([b"b"], [r.value for r in other.take(1)])

    # The owner of a group may not write to its dead-letter topic, so the record stays.
    make_topic("own.dlq")
    assert_eq(0, user.configure("own", auto_offset_reset="earliest"))
    rejecter = Session(user, "own", "m", "t")
    assert_eq([b"a"], [r.value for r in rejecter.take(1)])
    assert_eq({0: TIMED_OUT}, rejecter.ack((0, 0, 0, REJECT)))
    assert "own.dlq" in rejecter.response["Topics"][0]["Partitions"][0]["AckMessage"]
    assert_eq({("t", 0): (0, 3)}, user.starts("own"))

    # A user who may only produce sees the topic, so it is the queue that rejects the fetch.
    os.chmod(topic("t"), 0o733)
    assert_eq(([], {0: TOPIC_DENIED}), (other.fetch(), other.errors()))
    os.chmod(topic("t"), 0o700)
    assert_eq(([], {0: TOPIC_DENIED}), (other.fetch(), other.errors()))
    assert_eq(TOPIC_DENIED, user.beat("g", "n", 0, ["t"])["ErrorCode"])
