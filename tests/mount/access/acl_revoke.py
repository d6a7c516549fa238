#!/usr/bin/env python3
# Removing a user keeps its deny rules in force, also after a restart. Removing an allow rule does
# not revoke the access of a topic's creator, but the commands in the manual do.
import os

from quotas import as_user
from t import CASE_DIR, MNT, Broker, append, assert_errno, make_topic, read, skip, topic


def assert_denied(uid: int, name: str) -> None:
    as_user(uid, assert_errno, "EACCES", append, name + "/0", b"x\n")


if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
with Broker() as broker:
    make_topic("t")
    os.chmod(topic("t"), 0o777)
    append("../cluster/users", b"anna uid=1001\nbob uid=1002 groups=7\n")
    append("../cluster/acls", b"deny User:anna write topic t\ndeny Group:7 write topic t\n")
    append("../cluster/users", b"remove anna\nremove bob\n")
    for _ in range(2):
        assert not read("../cluster/users")
        assert_denied(1001, "t")
        assert_denied(1002, "t")
        broker.restart()
    append("../cluster/acls", b"remove deny User:anna write topic t\n")
    as_user(1001, append, "t/0", b"x\n")

    append("../cluster/users", b"anna uid=1001\n")
    append("../cluster/acls", b"allow User:anna write topic o*\n")
    for each in ("orders", "other"):
        as_user(1001, os.mkdir, f"{MNT}/topics/{each}", 0o755)
    append("../cluster/acls", b"remove allow User:anna write topic o*\n")
    as_user(1001, append, "orders/0", b"x\n")
    os.chown(topic("orders"), 0, 0)
    assert_denied(1001, "orders")
    append("../cluster/acls", b"deny User:anna all topic other\n")
    assert_denied(1001, "other")
    as_user(1001, assert_errno, "EACCES", os.chmod, topic("other"), 0o777)
