#!/usr/bin/env python3
# After two aborts on one group, transaction or partition, the broker stops serving only that
# object, also after a full restart. Nothing is discarded, and `resume` serves it again.
import contextlib
import errno
import os
import re
import signal

from clients import Kafka
from health import await_clear, await_problem
from kafka_wire import NOT_AVAILABLE, Connection, Transactional, settled
from t import (CASE_DIR, MNT, Broker, allow_log, append, assert_eq, assert_errno,
               assert_errors_line, make_group, make_topic, serving, wait_until)
from web import Web

FIXED = f"{CASE_DIR}/fixed"


class Aborting(Broker):
    binary = os.environ["BUILD"] + "/tests/mount/aborting"


def read(path: str) -> bytes:
    with open(f"{MNT}/{path}", "rb") as f:
        return f.read()


def write(path: str, data: bytes) -> None:
    with open(f"{MNT}/{path}", "ab", buffering=0) as f:
        f.write(data)


def quarantined() -> int:
    return int(re.search(rb"\ntopicfs_quarantined_objects (\d+)", read("metrics"))[1])


def has_quarantined(cnt: int) -> bool:
    """For a broker that may abort between two reads of `metrics`, which makes the rest stale."""
    try:
        return quarantined() == cnt
    except OSError as error:
        assert_eq(errno.ESTALE, error.errno)
        return False


def check_stopped(port: int) -> None:
    assert_eq(3, quarantined())
    await_problem("quarantined", "brokers/1/groups/bad")
    for path in "groups/bad", "transactions/bad", "partitions/t-1":
        assert_errors_line(f" EIO .*{path} is quarantined")
    assert_errno("EIO", read, "groups/bad/lag")
    with Web() as web:
        for path in "consumer-groups", "topics/t/consumers":
            assert_eq(["bad"], web.get(path).json["unreadable"])
    assert_errno("EIO", write, "groups/bad/commit", b"t 0 0\n")
    assert_errno("EIO", os.rmdir, f"{MNT}/groups/bad")
    assert_errno("EIO", write, "topics/t/1", b"more\n")
    stopped.via = Connection(port)
    assert_eq(NOT_AVAILABLE, stopped.init())
    write("groups/good/commit", b"t 0 1\n")
    other = Transactional(Connection(port), b"good")
    assert_eq((0, 0, 0), (settled(other.begin), other.produce(0, b"fine"), settled(other.commit)))


allow_log("aborting.c.*assertion failed|killed by signal|is quarantined|cannot be opened")
with Aborting(env={"TOPICFS_FIXED": FIXED}) as broker, Kafka() as gateway:
    make_topic("t", 2)
    make_topic("results")
    append("t/0", b"one\n")
    append("t/1", b"two\n")
    for name in "bad", "good":
        os.mkdir(f"{MNT}/groups/{name}")
    for number in signal.SIGABRT, signal.SIGKILL, signal.SIGSEGV:
        pid = serving(broker.process.pid)
        os.kill(pid, number)
        wait_until(lambda pid=pid: has_quarantined(0) and serving(broker.process.pid) != pid)
    assert_errno("EIO", write, "groups/bad/commit", b"t 0 1 poison-group\n")
    poisoned = os.open(f"{MNT}/topics/t/1", os.O_WRONLY | os.O_APPEND)
    assert_errno("EIO", os.write, poisoned, b"poison-write\n")
    # The new process cannot sync whatever the file has written before.
    assert_errno("EHOSTUNREACH", os.close, poisoned)
    stopped = Transactional(Connection(gateway.port), b"bad")
    assert_eq((0, 0), (stopped.begin(), stopped.produce(0, b"poison-commit", topic=b"results")))
    stopped.send_end(True)
    wait_until(lambda: has_quarantined(3), 30)
with Aborting(env={"TOPICFS_FIXED": FIXED}), Kafka() as gateway:
    check_stopped(gateway.port)
    assert_errno("ENOENT", write, "cluster/control", b"resume groups/good\n")
    # Without a fix, the group is quarantined again.
    with contextlib.suppress(OSError):
        write("cluster/control", b"resume groups/bad\n")
    assert_eq(3, quarantined())
    open(FIXED, "wb").close()
    write("cluster/control", b"resume groups/bad\n")
    assert_eq(2, quarantined())
    assert read("groups/bad/offsets/t/0").startswith(b"1")
    write("cluster/control", b"resume all\n")
    await_clear("quarantined")
    assert_eq(0, quarantined())
    assert_eq(b"two\n", read("topics/t/1"))
    wait_until(lambda: read("topics/results/0") == b"poison-commit\n")
# Stored state that aborts the broker before it has mounted is quarantined too.
os.unlink(FIXED)
with Aborting(env={"TOPICFS_FIXED": FIXED}):
    assert_eq(1, quarantined())
    # So is a queue whose waiting read aborts the broker when it gets its record.
    make_topic("jobs")
    make_group("waiting", "mode=queue", "redelivery.backoff.ms=0")
    append("jobs/after/500ms", b"poison-read\n")
    assert_errno("ECONNABORTED", read, "groups/waiting/topics/jobs.json")
    assert_eq(2, quarantined())
