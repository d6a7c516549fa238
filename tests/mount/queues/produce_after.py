#!/usr/bin/env python3
# flags: thin
"""after/DURATION adds the header deliver-at, and rejects a delay that is malformed or too long."""
import time

from t import *

WRITE = os.O_WRONLY | os.O_APPEND | os.O_CREAT


def now_ms():
    return time.time_ns() // 1000000


with Broker():
    make_topic("mails", 1, "retention.ms=7200000", "max.message.bytes=100")
    before = now_ms()
    run("printf 'one\\ntwo' >> mails/after/1h30m")
    for record in records("mails/0@0..2.json"):
        assert before <= int(record["headers"]["deliver-at"]) - 5400000 <= now_ms() + 1, record
        assert_eq(None, record["key"])
    assert_eq(b"one\ntwo\n", read("mails/0"))
    assert "after" not in os.listdir(topic("mails"))
    assert_eq([], os.listdir(topic("mails/after")))

    assert_errno("EINVAL", os.open, topic("mails/after/10"), WRITE)
    assert_errors_line("topics/mails/after/10: invalid delay")
    assert_errno("ERANGE", os.open, topic("mails/after/3h"), WRITE)
    assert_errors_line("longer than retention.ms")
    assert_errno("EPERM", os.open, topic("mails/after/1s"), os.O_RDONLY)
    assert_errno("EMSGSIZE", append, "mails/after/1s", b"x" * 70 + b"\n")
    with opened(topic("mails/after/1h"), WRITE) as fd:
        configure("mails", "retention.ms=1800000")
        assert_errno("ERANGE", os.write, fd, b"late\n")
    make_topic("keys", 1, "cleanup.policy=compact")
    assert_errno("EINVAL", append, "keys/after/1s", b"no key\n")
    assert_eq(b"one\ntwo\n", read("mails/0"))

    with opened(topic("mails/after/1m"), WRITE) as fd:
        os.write(fd, b"x" * 60)
        run(TOPICFS, "reload", MNT)
        os.write(fd, b"y" * 9 + b"\n")
    last, = records("mails/0@2..3.json")
    assert_eq(("x" * 60 + "y" * 9, ["deliver-at"]), (last["value"], list(last["headers"])))
