#!/usr/bin/env python3
# flags: quick thin=quick
# A deleted topic or group is gone for its clients, stays readable in trash/, and comes back with
# its state under either name, also after a crash or a reload.
import os
import shutil

from clients import Kafka, batch_of
from queues import Worker, ack, make_queue
from t import (DATA, MNT, TOPICFS, Broker, append, assert_eq, assert_errno, assert_errors_line,
               committed, group, make_group, make_topic, opened, put, read, run, topic,
               wait_until)
from trash import KEEPS, contents, control, delete, entries


def a_topic_comes_back_whole() -> None:
    make_topic("orders", 2, "retention.ms=123456789")
    os.chown(topic("orders"), 1001, 1002)
    append("orders/0", b"a chair\na lamp\n")
    append("orders/producers/p@1", b"whole\nhal")
    make_group("billing")
    put("billing/commit", "orders 0 1\n")
    with (opened(topic("orders/0"), os.O_RDWR | os.O_APPEND) as old,
          opened(topic("orders"), os.O_RDONLY) as directory):
        entry = delete("orders")
        assert_eq(b"a lamp\n", run("tail", "-n", "1", entry + "/0"))
        assert_eq([], os.listdir(group("billing/offsets")))
        assert b"orders" not in read("../cluster/partitions") + read("../metrics")
        for name in ("0", "config", "producers/p@1"):
            assert_errno("EROFS", os.open, f"{entry}/{name}", os.O_WRONLY | os.O_APPEND)
        assert_errno("EROFS", os.chmod, entry, 0o700)
        assert_errno("EPERM", os.rmdir, entry)
        shutil.rmtree(MNT + "/trash", ignore_errors=True)
        assert_errno("ENODEV", os.write, old, b"late\n")

        # A producer recreates the name, and its topic is deleted too.
        make_topic("orders")
        append("orders/0", b"new\n")
        assert_eq(None, committed("billing", "orders"))
        assert_errno("EEXIST", os.rename, entry, topic("orders"))
        run("mv", entry, topic("orders"), status=1)
        assert_errors_line("orders exists; restore under another name")
        second = delete("orders")
        run("mv", entry, topic("orders"))
        run(TOPICFS, "reload", MNT, cwd="/")
        assert_errno("ENODEV", os.write, old, b"late\n")
        assert_errno("ENOENT", os.stat, f"/proc/self/fd/{directory}/0")
    os.rename(second, topic("orders2"))
    for _ in range(2):
        assert_eq((b"a chair\na lamp\n", b"new\n"), (read("orders/0"), read("orders2/0")))
        assert b"retention.ms=123456789" in read("orders/config")
        assert_eq(1001, os.stat(topic("orders")).st_uid)
        assert_eq(1, committed("billing", "orders"))
        assert_eq(9, os.stat(topic("orders/producers/p@1")).st_size)
        broker.restart()
    append("orders/producers/p@1", b"f\n")
    assert_eq(b"whole\nhalf\n", read("orders/1"))


def state_survives_a_crash_in_the_trash() -> None:
    make_topic("jobs")
    append("jobs/0", b"0\n1\n2\n")
    make_queue("a queue")
    with Worker("a queue", "jobs", "records=3") as worker:
        first, second, third = worker.read()
        ack("a queue", "release", first)
        ack("a queue", "accept", second)
        ack("a queue", "release", third)
    make_group("unused")
    os.rmdir(group("unused"))
    queue, jobs = delete("a queue", "groups"), delete("jobs")
    assert_eq(2, len(entries("groups")), "a group without offsets is kept too")
    assert b"mode=queue" in contents(queue + "/config")
    assert_errno("EROFS", os.open, queue + "/topics/jobs", os.O_RDONLY)
    make_group("a queue")
    broker.kill()
    broker.start()
    control(f"restore groups/{os.path.basename(queue)} the old queue")
    run("mv", jobs, MNT + "/topics/")
    for _ in range(2):
        with Worker("the old queue", "jobs", "records=3") as worker:
            records = worker.read()
            records += worker.read() if len(records) == 1 else []
            worker.assert_idle()
            assert_eq(["0", "2"], [r["value"] for r in records])
            for record in records:
                ack("the old queue", "release", record)
        broker.restart()


def a_producer_may_start_its_numbers_again() -> None:
    make_topic("once")
    for value in (b"before", b"after"):
        with Kafka() as kafka:
            kafka.produce(b"once", batch_of([value], producer=1 << 62, first=0))
        os.rename(delete("once"), topic("once"))
    assert_eq(b"before\nafter\n", read("once/0"))


def a_purge_leaves_the_new_topic_alone() -> None:
    name = "n" * 249
    for value in (b"secret\n", b"second\n"):
        make_topic(name)
        append(name + "/0", value)
        put("billing/commit", f"{name} 0 1\n")
        entry = delete(name)
    make_topic(name)
    append(name + "/0", b"kept\n")
    with opened(group(f"billing/topics/{name}"), os.O_RDONLY) as member:
        control("purge " + os.path.basename(entry))
        assert_errno("ENOENT", control, "purge " + os.path.basename(entry))
        assert_errno("EINVAL", control, "purge all\nelect all")
        assert_eq(1, len(entries()))
        control("purge all")
        assert_eq(b"kept\n", os.read(member, 100))
    assert_eq([], entries())
    wait_until(lambda: len([d for d in os.listdir(DATA) if d.startswith("nnn")]) == 1, 30)
    broker.restart()
    assert_eq(b"kept\n", read(name + "/0"))
    assert b"belongs to no partition" not in read("../errors")


with Broker(*KEEPS) as broker:
    a_topic_comes_back_whole()
    state_survives_a_crash_in_the_trash()
    a_producer_may_start_its_numbers_again()
    a_purge_leaves_the_new_topic_alone()
run(TOPICFS, "verify", DATA, cwd="/")
