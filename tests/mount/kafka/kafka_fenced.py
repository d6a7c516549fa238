#!/usr/bin/env python3
# flags: timeout=120
# A transactional producer gets a fencing error only if another producer with its ID has started.
# After any other commit error, it aborts and continues. Each error code is one that the request's
# version has.
import copy
import json
import os
import struct

from clients import FENCED, LOST, OLD_EPOCH, TO_ABORT, Kafka, short
from kafka_wire import INVALID_STATE, Connection, Transactional, pack
from t import MNT, Broker, assert_eq, assert_errno, make_topic, opened, read, run, topic, wait_until

INVALID_TIMEOUT = 50


def state(name: str) -> dict[str, object]:
    return dict(json.loads(read(f"../transactions/{name}/state")))


def failed_commits(via: Connection) -> None:
    def deleted() -> None:
        make_topic("gone")
        assert_eq(0, p.produce(0, b"never", topic=b"gone"))
        os.rmdir(topic("gone"))

    def aborted() -> None:
        assert_errno("EBUSY", os.rmdir, MNT + "/transactions/q")
        run(f"echo abort > '{MNT}/transactions/q/control'")
        assert_eq([INVALID_STATE, LOST], [p.produce(9, b"never"), p.begin()])

    p = Transactional(via, b"q")
    for turn, event in enumerate((deleted, aborted)):
        assert_eq([0, 0], [p.begin(), p.produce(2 * turn, b"never")])
        event()
        assert_eq([LOST, TO_ABORT, 0], [p.commit(), p.commit_v4(), p.abort()], event.__name__)
        assert_eq([0, 0, 0], [p.begin(), p.produce(2 * turn + 1, b"%d" % turn), p.commit()])
    late = Transactional(via, b"late", 1)
    assert_eq(0, late.begin())
    wait_until(lambda: state("late")["state"] == "none")
    assert_eq([FENCED, 0], [late.commit_v4(), late.abort()])
    assert_eq(b"0\n1\n", read("t/0"))


def epochs(via: Connection) -> None:
    old = Transactional(via, b"e")
    assert_eq([0, 0, 0], [old.epoch, old.begin(), old.produce(0, b"never")])
    new = Transactional(via, b"e")
    assert_eq((old.id, 1), (new.id, new.epoch))
    assert_eq([OLD_EPOCH] * 3, [old.produce(1, b"x"), old.begin(), old.offsets(0)])
    assert_eq([OLD_EPOCH, OLD_EPOCH, FENCED], [old.commit(), old.init(), old.commit_v4()])
    # A producer raises its own epoch. A retry of that request gets the same result.
    retry = copy.copy(new)
    assert_eq([0, 0, 2, 2], [new.init(), retry.init(), new.epoch, retry.epoch])
    # A session through the files fences the producer too, even after that session has ended.
    assert_eq([0, 0], [new.begin(), new.produce(0, b"never")])
    with opened(MNT + "/transactions/e/control", os.O_RDWR):
        pass
    assert_eq([OLD_EPOCH, FENCED], [new.produce(1, b"x"), new.commit_v4()])
    assert Transactional(via, b"e").id > new.id
    assert_eq(b"0\n1\n", read("t/0"))


def any_id(via: Connection) -> None:
    names = (b"jobs/7", b"jobs:7", b"..", b"\0\xff", b"x" * 32767, b"x" * 32766)
    ids = [via.new_producer_id(name) for name in names]
    assert_eq(len(names), len(set(ids)))
    assert_eq(ids, [via.new_producer_id(name) for name in names])
    for timeout_ms in (0, 900001):
        response = via.ask(22, 0, short(b"q") + pack("i", timeout_ms))
        assert_eq(INVALID_TIMEOUT, struct.unpack_from(">h", response, 4)[0])


def removed_id(via: Connection) -> None:
    """The producer initializes again. librdkafka needs the error from the abort for that."""
    p = Transactional(via, b"removed")
    os.rmdir(MNT + "/transactions/removed")
    assert_eq([LOST, 0, LOST, LOST], [p.begin(), p.add_offsets(), p.offsets(0), p.abort()])
    assert_eq(INVALID_STATE, p.commit(), "the outcome of its last commit is unknown")
    assert_eq([0, 0, 0, 0], [p.init(), p.begin(), p.produce(0, b"2"), p.commit()])


with Broker(), Kafka() as kafka:
    make_topic("t")
    for check in (failed_commits, epochs, any_id, removed_id):
        check(Connection(kafka.port))
