#!/usr/bin/env python3
"""inotify reports records from every source, and only watched names cost anything."""

import os

from clients import Kafka
from t import (CASE_DIR, DATA, MNT, TOPICFS, Broker, append, assert_eq, assert_errors_line,
               configure, errors_lines, make_topic, opened, read, run, topic, wait_until)
from watchers import Watcher, inotify_metric

WATCH_CNT_MAX = 16384


def produce(name, partition=0):
    kafka.kcat("-P", "-t", name, "-p", str(partition), stdin=b"new\n")


def ordinary_use_is_no_watch():
    make_topic("plain", 2)
    append("plain/0", b"one\n")
    run("find", MNT + "/topics", "-ls")
    run("ls", "-lR", MNT + "/topics")
    os.stat(topic("plain/1"))
    read("plain/all")
    wait_until(lambda: not inotify_metric("watches"))


def every_source():
    sources = {
        "kafka": produce,
        "mount": lambda name: append(name + "/0.json", b'{"value":"new"}\n'),
        "transaction": lambda name: run(TOPICFS, "pipe", "--data", DATA, "--once", "g",
                                        "plain", name, "--", "cat"),
    }
    for name, write in sources.items():
        make_topic(name)
        files = [Watcher(topic(f"{name}/{f}")) for f in ("0", "0", "all", "0.json", "all.json")]
        directory = Watcher(topic(name))
        with opened(topic(name + "/0.jsonl"), os.O_RDONLY):
            write(name)
            directory.wait("0", "all", "0.jsonl")
        for watcher in files:
            watcher.wait()
            watcher.close()
        directory.close()
    # The three directories stay followed while the kernel caches their names.
    wait_until(lambda: inotify_metric("watches") <= 3)
    for name in sources:
        os.rmdir(topic(name))
    wait_until(lambda: not inotify_metric("watches"))


def only_the_partition_with_records():
    make_topic("two")
    os.chdir(topic("two"))
    root, other, directory = Watcher(MNT), Watcher("0"), Watcher(".")
    os.chdir(CASE_DIR)
    configure("two", "num.partitions=2")
    directory.wait("config")
    for _ in range(2):
        produce("two", 1)
        assert_eq({"1", "all"}, directory.wait("all"))
    assert_eq(set(), root.take() | other.take())


def the_table_is_bounded():
    make_topic("early")
    early, many = Watcher(topic("early/0")), Watcher(topic("plain/0"))
    for _ in range(WATCH_CNT_MAX):
        many.add(many.path)
    assert_errors_line("ENOSPC.*too many inotify watches")
    assert inotify_metric("watches") <= WATCH_CNT_MAX
    produce("early")
    early.wait()
    many.close()
    wait_until(lambda: inotify_metric("watches") < 10)


broker = Broker()
ordinary_use_is_no_watch()
with Kafka(direct=True) as kafka:
    every_source()
    only_the_partition_with_records()
    assert_eq((0, []), (inotify_metric("failures_total"), errors_lines("inotify")))
    if int(run("cat", "/proc/sys/fs/inotify/max_user_watches")) > WATCH_CNT_MAX + 1000:
        the_table_is_bounded()
broker.stop()
