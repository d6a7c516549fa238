#!/usr/bin/env python3
# A queue's files check the permissions of the group and of the topic.
from queues import *


def as_other(call, *args):
    def become():
        os.setgroups([])
        os.setresgid(4711, 4711, 4711)
        os.setresuid(4711, 4711, 4711)
        return call(*args)
    return Child(become).result()


def receive():
    with Worker("q", request="") as w:
        return w.take()


if os.geteuid():
    skip("needs root")
with Broker():
    make_topic("t")
    append("t/0", b"a\nb\n")
    make_queue("q")
    record = receive()
    os.chmod(group("q"), 0o755)
    for call in (receive, lambda: Worker("q"), lambda: ack("q", "accept", record)):
        assert_errno("EACCES", as_other, call)
    os.chmod(group("q"), 0o777)
    os.chmod(topic("t"), 0o700)
    for call in (receive, lambda: Worker("q"), lambda: ack("q", "reject", record)):
        assert_errno("EACCES", as_other, call)
    assert_eq({"available": 1, "leased": 1}, depth("q"))
    as_other(ack, "q", "accept", record)
    os.chmod(topic("t"), 0o755)
    assert_eq("b", as_other(receive)["value"])
