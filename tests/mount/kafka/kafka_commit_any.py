#!/usr/bin/env python3
# Whatever a Kafka client commits survives a crash. On the mount, a negative offset means none, one
# past the end is reported once and reset, metadata stays on its line, and a group ID is escaped.
import os

from clients import Kafka
from kafka_group_checks import ODD_OFFSETS
from kafka_group_client import GroupClient
from kafka_wire import Transactional, settled
from t import (
    Broker,
    append,
    assert_eq,
    assert_errno,
    assert_errors_line,
    committed,
    get,
    group,
    make_group,
    make_topic,
    opened,
    put,
)

ESCAPED = "a_b-"

with Broker() as broker:
    make_topic("t", 3)
    make_topic("u")
    append("u/0", b"one\ntwo\n")
    make_group("latest", "auto.offset.reset=latest")
    make_group("negative", "auto.offset.reset=latest")
    with Kafka() as kafka:
        c = GroupClient(kafka.port)
        assert_eq([0, 0, 0], c.commit("a/b", "t", *ODD_OFFSETS))
        producer = Transactional(c, b"p")
        assert_eq([0, 0, 0], c.commit_in(producer, "transaction", "t", *ODD_OFFSETS))
        assert_eq(0, settled(producer.commit))
        for name, offset in (("earliest", 9), ("latest", 9), ("reached", 3), ("none", -5),
                             ("negative", -5)):
            assert_eq([0], c.commit(name, "u", (0, offset, 1, "")))
        assert_eq([0], c.commit("deleted", "u", (0, 1, 1, "")))
        assert_eq([0], c.delete_offsets("deleted", "u", 0))
    broker.kill()
    broker.start()
    append("u/0", b"three\nfour\n")
    with Kafka() as kafka:
        c = GroupClient(kafka.port)
        assert_eq(ODD_OFFSETS, c.fetch("a/b"))
        assert_eq(ODD_OFFSETS, c.fetch("transaction", is_stable=True))
        assert_eq([(0, -5, 1, "")], c.fetch("negative"))
        assert_eq(("classic", "", "Empty"), c.listed()["a/b"])
        assert_eq([], c.fetch("deleted"))
        assert_eq(1, len(get("deleted/lag").splitlines()))

        (name,) = (n for n in os.listdir(group("")) if n.startswith(ESCAPED))
        assert_eq("a_b-354b81d0032a270248f71e9475860604", name)
        assert_eq(f"{2**63 - 1} two\\x0alines\\x00\n", get(name + "/offsets/t/0"))
        assert_eq(["0"], os.listdir(group(name + "/offsets/t")))
        assert_errno("EINVAL", put, name + "/commit", "u 0 9\n")

        for name, first in (("reached", b"four\n"), ("none", b"one\ntwo\nthree\nfour\n")):
            with opened(group(name + "/topics/u@commit=next-read"), os.O_RDONLY) as fd:
                assert_eq(first, os.read(fd, 100))
        for name, reset in (("earliest", 0), ("latest", 4)):
            with opened(group(name + "/topics/u@commit=next-read"), os.O_RDONLY) as fd:
                assert_errno("ESTALE", os.read, fd, 100)
                assert_errors_line(f"offset 9 is past the end .* resumes at offset {reset}")
                assert_eq(reset, committed(name, "u"))
                assert_eq([(0, reset, -1, "")], c.fetch(name))
                if reset:
                    append("u/0", b"five\n")
                assert_eq(b"five\n" if reset else b"one\n", os.read(fd, 5 if reset else 4))
