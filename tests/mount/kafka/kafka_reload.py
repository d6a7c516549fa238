#!/usr/bin/env python3
# flags: timeout=120
# Connections survive reloads and crashes of the broker under load. A reload is invisible. After a
# crash, an idempotent producer's records are still stored once, and any other producer learns which
# outcomes are unknown.
import threading

from t import *
from clients import *
from kafka_wire import TIMED_OUT, Connection, batch, error_at, fetch_body, fetched, produce_body

IN_FLIGHT = 5


class Load(threading.Thread):
    """Runs step() on one connection until it is stopped. step() appends to `results`."""

    def __init__(self, kafka, name):
        super().__init__(daemon=True)
        self.via, self.topic = Connection(kafka.port), name
        self.results, self.is_stopped, self.is_done = [], False, False

    def run(self):
        while not self.is_stopped:
            self.step()
        self.is_done = True

    def wait_for_progress(self):
        before = len(self.results)
        wait_until(lambda: len(self.results) > before + 4 * IN_FLIGHT, 30, "progress")

    def stop(self):
        self.is_stopped = True
        self.join(30)
        assert self.is_done


class Producer(Load):
    """Record N has the value N, and results[N] is its error code. It never retries."""

    def __init__(self, kafka, name, is_idempotent):
        super().__init__(kafka, name)
        self.id = self.via.new_producer_id() if is_idempotent else -1

    def step(self):
        for n in range(len(self.results), len(self.results) + IN_FLIGHT):
            records = batch([b"%d" % n], self.id, n if self.id >= 0 else -1)
            self.via.send(0, 3, produce_body(self.topic, records))
        self.results += [error_at(self.via.receive(), -22) for _ in range(IN_FLIGHT)]


class Consumer(Load):
    def step(self):
        response = self.via.ask(1, 4, fetch_body(self.topic, len(self.results), wait_ms=100))
        self.results += [int(r.value) for b in fetched(response) for r in b
                         if r.offset >= len(self.results)]


def numbers(name):
    return [int(line) for line in read(f"{name}/0").split()]


def crash(broker):
    pid = broker.pid
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (pid, broker.process.pid))


def check(broker, kafka, disturb, name, errors):
    once, plain = f"{name}-once", f"{name}-plain"
    make_topic(once)
    make_topic(plain)
    loads = [Producer(kafka, once.encode(), True), Producer(kafka, plain.encode(), False),
             Consumer(kafka, once.encode())]
    for load in loads:
        load.start()
    for is_last in (False, False, True):
        for load in loads:
            load.wait_for_progress()
        if not is_last:
            disturb(broker)
    for load in loads:
        load.stop()
    idempotent, other, consumer = (load.results for load in loads)
    assert_eq({0}, set(idempotent))
    assert_eq(list(range(len(idempotent))), numbers(once))
    assert_eq(list(range(len(consumer))), consumer)
    assert set(other) <= errors, set(other)
    got = numbers(plain)
    assert_eq(sorted(set(got)), got, "no duplicates")
    assert_eq([], sorted({n for n, error in enumerate(other) if not error} - set(got)), "lost")


allow_log("signal 9|SIGKILL|[Kk]illed")
with Broker() as broker, Kafka(direct=False) as kafka:
    check(broker, kafka, lambda _: run(TOPICFS, "reload", MNT), "reload", {0})
    with Kafka(direct=True) as direct:
        check(broker, direct, lambda _: run(TOPICFS, "reload", MNT), "direct", {0})
    check(broker, kafka, crash, "crash", {0, TIMED_OUT})
