#!/usr/bin/env python3
# flags: slow timeout=120
# Corrupt staged data never delivers a part of a transaction by itself. Before the decision, the
# transaction is aborted. After it, the commit stops until the data is restored, or until an
# operator skips exactly the corrupt batches.
import contextlib
import glob
import json
import os
from collections.abc import Iterator
from pathlib import Path

from clients import Kafka
from corrupt import flip, unflip
from health import await_clear, await_problem
from kafka_wire import (
    CONCURRENT,
    NOT_AVAILABLE,
    Connection,
    Transactional,
    TransactionalV2,
    settled,
)
from openmetrics import read_metrics
from t import (
    DATA,
    MNT,
    Broker,
    allow_log,
    append,
    assert_eq,
    assert_errno,
    assert_errors_line,
    make_topic,
    read,
    run,
    wait_until,
)

ABORTABLE = 120
CNT = 20
# Small batches stay in the coordinator's log. Most of the large ones go to the data log.
SMALL, LARGE = 0, 40000
FIRST = b"first\n"


def value(name: str, number: int, padding: int) -> bytes:
    return b"%s-%03d" % (name.encode(), number) + b"." * padding


def lines(name: str, padding: int, without: int = -1) -> bytes:
    return b"".join(value(name, i, padding) + b"\n" for i in range(CNT) if i != without)


def stage(name: str, padding: int) -> Transactional:
    """Stages batches for both partitions of the topic `name`, which is also the ID."""
    make_topic(name, 2)
    p = Transactional(Connection(gateway.port), name.encode())
    assert_eq(0, p.begin())
    for i in range(CNT):
        for partition, side in enumerate(("debit", "credit")):
            record = value(name + side, i, padding)
            assert_eq(0, p.produce(i, record, topic=name.encode(), partition=partition))
    return p


def aborts_before_the_decision(name: str, padding: int) -> None:
    p = stage(name, padding)
    assert_eq(1, flip(DATA, value(name + "credit", 10, 0)))
    assert_eq(ABORTABLE, settled(p.commit_v4))
    assert_errors_line(f"transaction {name} is aborted, because a staged batch is unreadable")
    assert_eq([0, 0], [p.abort(), p.begin()])
    assert_eq([0, 0], [p.produce(CNT, b"next", topic=name.encode()), p.commit()])
    assert_eq([b"next\n", b""], [read(name + "/0"), read(name + "/1")])
    p.via.close()


@contextlib.contextmanager
def interrupted_commit(name: str, padding: int) -> Iterator[Transactional]:
    """The block runs while the broker is down. Only partition 0 has its records by then."""
    p = stage(name, padding)
    append(name + "/1", FIRST)
    p.via.close()
    broker.stop()
    (obstacle,) = glob.glob(f"{glob.escape(DATA)}/{name}-1/*.data")
    run("chattr", "+i", obstacle, cwd="/")
    broker.start()
    p.via = Connection(gateway.port)
    assert_eq(0, settled(p.commit))
    assert_eq(lines(name + "debit", padding), read(name + "/0"))
    p.via.close()
    broker.stop()
    run("chattr", "-i", obstacle, cwd="/")
    yield p
    broker.start()
    p.via = Connection(gateway.port)


def stopped_cnt() -> int:
    return int(read_metrics(MNT)[0]["topicfs_transactions_stopped"])


def assert_stopped(p: Transactional, name: str) -> None:
    wait_until(stopped_cnt)
    await_problem("commit-stopped", "transactions/" + name)
    assert_errors_line(f"the commit of transaction {name} is stopped .* skip-corrupt")
    assert_eq([NOT_AVAILABLE, CONCURRENT], [p.commit(), p.begin()])
    assert_eq(FIRST, read(name + "/1"))


def assert_finished(p: Transactional, name: str, padding: int, without: int = -1) -> None:
    """The commit must finish before the producer repeats its request."""
    state = Path(MNT, "transactions", name, "state")
    wait_until(lambda: json.loads(state.read_bytes())["state"] == "none")
    assert_eq(0, settled(p.commit))
    assert lines(name + "debit", padding) == read(name + "/0")
    assert FIRST + lines(name + "credit", padding, without) == read(name + "/1")
    assert_eq(0, stopped_cnt())
    await_clear("commit-stopped")
    p.via.close()


def stops_until_restored(name: str, padding: int) -> None:
    with interrupted_commit(name, padding) as p:
        assert_eq(1, flip(DATA, value(name + "credit", 10, 0)))
    assert_stopped(p, name)
    assert_eq(1, unflip(DATA, value(name + "credit", 10, 0)))
    if padding == SMALL:
        assert_errno("EBUSY", skip_corrupt, name)
        p.via.close()
        broker.restart()
        p.via = Connection(gateway.port)
    assert_finished(p, name, padding)


def skip_corrupt(name: str) -> None:
    with open(MNT + "/cluster/control", "ab", buffering=0) as control:
        control.write(b"skip-corrupt %s\n" % name.encode())


def skips_only_the_corrupt_batch(name: str, padding: int) -> None:
    with interrupted_commit(name, padding) as p:
        assert_eq(1, flip(DATA, value(name + "credit", 10, 0)))
    assert_stopped(p, name)
    assert_errno("ENOENT", skip_corrupt, "another")
    skip_corrupt(name)
    assert_finished(p, name, padding, without=10)
    # The next run finds the decision again, unless it was removed in time.
    broker.kill()
    broker.start()
    assert FIRST + lines(name + "credit", padding, 10) == read(name + "/1")
    assert_eq(0, stopped_cnt())


def ignores_copied_batches(name: str) -> None:
    with interrupted_commit(name, LARGE) as p:
        staged = DATA + "/__topicfs_transaction_data-0"
        assert_eq(1, flip(staged, value(name + "debit", 10, 0)))
    assert_finished(p, name, LARGE)


def rewrites_a_corrupt_decision(name: str) -> None:
    with interrupted_commit(name, SMALL) as p:
        decision_end = bytes([len(name)]) + name.encode() + b"\n"
        assert_eq(1, flip(DATA + "/__transaction_state-0", decision_end))
    assert_finished(p, name, SMALL)


def flip_last_keys() -> None:
    """Corrupts the metadata of the last batch in the coordinator's log."""
    *_, path = sorted(glob.glob(glob.escape(DATA) + "/__transaction_state-0/*.meta"))
    with open(path, "r+b") as f:
        f.seek(-20, os.SEEK_END)
        byte = f.read(1)[0]
        f.seek(-20, os.SEEK_END)
        f.write(bytes([byte ^ 1]))


def finds_a_lost_decision(name: str) -> None:
    with interrupted_commit(name, SMALL) as p:
        flip_last_keys()
    assert_finished(p, name, SMALL)


def aborts_without_a_decision(name: str) -> None:
    p = stage(name, SMALL)
    p.via.close()
    broker.stop()
    flip_last_keys()
    broker.start()
    p.via = Connection(gateway.port)
    assert_eq(ABORTABLE, settled(p.commit_v4))
    assert_eq([b"", b""], [read(name + "/0"), read(name + "/1")])
    p.via.close()


def aborts_without_its_begin(name: str) -> None:
    """With transaction.version 2, the next batch must not begin the transaction again."""
    make_topic(name, 2)
    p = TransactionalV2(Connection(gateway.port), name.encode())
    assert_eq(0, p.produce(0, b"debit", topic=name.encode()))
    p.via.close()
    broker.stop()
    open_status = b"\1" + p.id.to_bytes(8, "little") + bytes(2) + b"\xff" * 10
    assert_eq(1, flip(DATA + "/__transaction_state-0", open_status))
    broker.start()
    p.via = Connection(gateway.port)
    assert_eq(ABORTABLE, p.produce(0, b"credit", topic=name.encode(), partition=1))
    assert_eq([ABORTABLE, 0], [p.commit(), p.abort()])
    assert_eq([0, 0], [p.produce(0, b"next", topic=name.encode()), p.commit()])
    assert_eq([b"next\n", b""], [read(name + "/0"), read(name + "/1")])
    p.via.close()


allow_log("ERROR")
with (
    Broker("--set", "request.timeout.ms=400") as broker,
    Kafka("--data", DATA, mount=None) as gateway,
):
    # This runs first, because the tombstones of an earlier commit could follow the decision.
    finds_a_lost_decision("h")
    aborts_before_the_decision("a", SMALL)
    aborts_before_the_decision("b", LARGE)
    stops_until_restored("c", SMALL)
    stops_until_restored("d", LARGE)
    ignores_copied_batches("e")
    rewrites_a_corrupt_decision("decided")
    skips_only_the_corrupt_batch("f", SMALL)
    skips_only_the_corrupt_batch("g", LARGE)
    aborts_without_a_decision("i")
    aborts_without_its_begin("j")
