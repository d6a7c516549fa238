#!/usr/bin/env python3
# flags: slow timeout=120 follower remote
# Waiting workers of all kinds take turns. Workers that poll and never read block nobody.
import collections
import concurrent.futures
import queue

from clients import Kafka
from queues import *
from share_client import Session, ShareClient
from web import Web

ROUNDS = 16


def blocked():
    with Worker("q") as w:
        while True:
            yield w.take()["value"]


def polling():
    with Worker("q") as w:
        os.set_blocking(w.fd, False)
        while w.is_readable(-1):
            with contextlib.suppress(BlockingIOError):
                yield json.loads(os.read(w.fd, 4096))["value"]


def http():
    while True:
        response = web.post("consumer-groups/q/receive", {"topic": "t"})
        yield from (message["value"] for message in response.json["messages"])


def share():
    session = Session(ShareClient(kafka.port), "q", "m", "t")
    while True:
        yield from (record.value.decode() for record in session.fetch(1, MaxWaitMs=500))


def serve(kind):
    for value in kind():
        if value == "stop":
            return
        takers.put(kind.__name__)


def next_taker():
    # A new read takes an available record at once, so let the last taker start to wait.
    for _ in range(20):
        state("q")
    append("t/0", b"job\n")
    return takers.get(timeout=30)


def is_fair():
    """A worker misses turns while it is not scheduled, so half of its share is enough."""
    counts = collections.Counter(next_taker() for _ in range(ROUNDS * len(kinds)))
    print(counts)
    return all(counts[kind.__name__] >= ROUNDS / 2 for kind in kinds)


def idle_pollers_block_nobody():
    make_topic("u")
    with Worker("q", "u") as first, Worker("q", "u") as second, Worker("q", "u") as reader:
        assert not first.is_readable() and not second.is_readable()
        with Child(reader.take) as child:
            wait_until(child.is_waiting)
            append("u/0", b"job\n")
            assert_eq("job", child.result()["value"])


kinds, takers = (blocked, polling, http, share), queue.Queue()
with Broker(), Web() as web, Kafka() as kafka:
    make_topic("t")
    make_queue("q", "lease.ms=600000", "max.leases=100000")
    idle_pollers_block_nobody()
    with concurrent.futures.ThreadPoolExecutor(len(kinds)) as pool:
        workers = [pool.submit(serve, kind) for kind in kinds]
        try:
            assert any(is_fair() for _ in range(10))
        finally:
            append("t/0", b"stop\n" * len(kinds))
            for worker in workers:
                worker.result()
