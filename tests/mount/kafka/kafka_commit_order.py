#!/usr/bin/env python3
# flags: slow timeout=120
# Of two commits, the one that was sent later stays, whichever transaction ends last. That holds
# across restarts, failovers and compaction. An offset that the broker writes is no later commit.
from pathlib import Path

from three import *
from clients import *
from kafka_group_client import GroupClient
from kafka_wire import Transactional, settled

OFFSETS = "__consumer_offsets"
OPTIONS = ("--set", "offsets.topic.num.partitions=3")
COMPACTING = ("--set", "offsets.topic.segment.bytes=2048", "--set", "log.cleaner.backoff.ms=50",
              "--set", "log.cleaner.min.cleanable.ratio=0.01")
# A group's steps, and its final offset. "a=1" adds an offset to transaction a, "a" commits that
# transaction and "-a" aborts it. "=1" is a plain commit. The coordinator is replaced at the "|".
SCRIPTS = {
    "live": ("a=1 =5 a |", 5),
    "plain": ("a=1 =5 | a", 5),
    "plain-after": ("a=1 | =5 a", 5),
    "rewind": ("a=5 =1 | a", 1),
    "seek": ("a=5 seek | a", 2),
    "overtaken": ("a=1 b=5 b | a", 5),
    "overtaken-after": ("a=1 | b=5 b a", 5),
    "in-order": ("a=1 b=5 a | b", 5),
    "aborted": ("a=1 b=5 -b | a", 1),
    "sent-again": ("a=1 =5 a=3 | a", 3),
    "next": ("a=1 a =5 | b=3 b", 3),
    "delivered": ("=0 open read a=5 read close | a", 5),
    "latest": ("a=5 open close | a", 5),
}
CONFIGS = {"delivered": "max.deliveries=9\nmax.poll.records=1\n",
           "latest": "auto.offset.reset=latest\n"}


def write_to(path, text):
    with opened(path, os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, text.encode())


def play(client, mnt, name, steps, producers):
    for step in steps.split():
        who, _, offset = step.lstrip("-").partition("=")
        entry, key = (0, int(offset or 0), -1, ""), f"{name}-{who}".encode()
        if step == "seek":
            write_to(f"{mnt}/groups/{name}/seek", "t 0 2\n")
        elif step == "open":
            fd = os.open(f"{mnt}/groups/{name}/topics/t", os.O_RDONLY)
            wait_until(lambda: client.fetch(name, "t")[0][1] >= 0)
        elif step == "read":
            assert_eq(b"x\n", os.read(fd, 2))
        elif step == "close":
            os.close(fd)
        elif not who:
            assert_eq(0, settled(lambda: client.commit(name, "t", entry)[0]), name)
        elif offset:
            producers[key] = producers.get(key) or Transactional(client, key)
            assert_eq(0, settled(lambda: client.commit_in(producers[key], name, "t", entry)[0]))
        else:
            producers[key].via = client
            assert_eq(0, settled(producers[key].abort if step[0] == "-" else producers[key].commit))


def compact(client):
    """Waits for a compaction of all records so far. A cluster would delay it by a minute."""
    def is_stored(mark):
        with contextlib.suppress(FileNotFoundError):
            return any(mark in file.read_bytes()
                       for file in Path(DATA).glob(f"{OFFSETS}-*/*.data"))
        return True

    def commit(metadata):
        for i in range(8):
            assert_eq(0, settled(lambda: client.commit(f"filler{i}", "t", (0, 0, -1, metadata))[0]))

    commit("obsolete")
    assert is_stored(b"obsolete")
    for _ in range(2):
        commit("x" * 2000)
    wait_until(lambda: not is_stored(b"obsolete"), 30, "the compaction")


def check(mnt, prefix, disturb):
    producers = {}
    for name in SCRIPTS:
        os.mkdir(f"{mnt}/groups/{prefix}{name}")
        write_to(f"{mnt}/groups/{prefix}{name}/config", "commit=manual\n" + CONFIGS.get(name, ""))
    for half in (0, 1):
        with Kafka(mount=mnt) as kafka:
            client = GroupClient(kafka.port)
            for name, (script, offset) in SCRIPTS.items():
                play(client, mnt, prefix + name, script.split("|")[half], producers)
                if half:
                    (stable,) = wait_until(lambda: [
                        p for p in client.fetch(prefix + name, "t", is_stable=True)
                        if isinstance(p, tuple)])
                    assert_eq(offset, stable[1], prefix + name)
            if not half and mnt == MNT:
                compact(client)
        if not half:
            disturb()


def kill_each():
    for node in cluster:
        node.restart(kills=True)
        cluster.wait_in_sync(OFFSETS)


with Broker(*OPTIONS, *COMPACTING) as broker:
    make_topic("t")
    append("t/0", b"x\n" * 9)
    check(MNT, "single-", lambda: (broker.kill(), broker.start()))

with Cluster(*OPTIONS) as cluster:
    one = cluster[1]
    os.mkdir(one.path("topics/t"))
    one.append("topics/t/0", b"x\n" * 9)
    check(one.mnt, "cluster-", kill_each)
    one.append("cluster/control", b"spread\n")
    wait_until(lambda: b"spread" not in one.read("cluster/control"), 30, "the spread")
    cluster.wait_in_sync(OFFSETS)
    check(one.mnt, "spread-", kill_each)
