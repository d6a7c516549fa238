#!/usr/bin/env python3
# In a fetch session (KIP-227), a response lists only the partitions that have changed. An append
# wakes a waiting fetch, and partitions with a backlog are served in turn.
from clients import *
from kafka_wire import Connection, Fetcher
from t import *

OUT_OF_RANGE, UNKNOWN_TOPIC, NO_SESSION, WRONG_EPOCH = 1, 3, 70, 71
FOREVER = 600000  # longer than the case's timeout


def values(response):
    return {number: got.values for (_, number), got in response.items()}


def errors(response):
    return {number: got.error for (_, number), got in response.items()}


with Broker(), Kafka() as kafka:
    make_topic("t", 50)
    append("t/1", b"one\n")
    client = Fetcher(Connection(kafka.port))
    everything = {(b"t", n): 0 for n in range(50)}
    assert_eq({n: [b"one"] if n == 1 else [] for n in range(50)}, values(client.fetch(everything)))
    assert client.session
    assert_eq({1: [b"one"]}, values(client.fetch()), "the offset has not advanced")
    assert_eq({}, client.fetch({(b"t", 1): 1}))

    client.send(wait_ms=FOREVER)
    append("t/37", b"two\n")
    assert_eq({37: [b"two"]}, values(client.receive()))

    # Too few bytes do not end the wait.
    client.send({(b"t", 37): 1}, wait_ms=FOREVER, min_bytes=1000)
    append("t/2", b"small\n")
    append("t/3", b"x" * 1000 + b"\n")
    assert_eq({2: [b"small"], 3: [b"x" * 1000]}, values(client.receive()))

    # Each response has room for one record, and no partition starves.
    served = [n for _ in range(4) for n, got in values(client.fetch(max_bytes=1)).items() if got]
    assert served in ([2, 3, 2, 3], [3, 2, 3, 2]), served

    assert_eq({}, client.fetch(forget=[(b"t", 2), (b"t", 3), (b"nowhere", 0)]))
    append("t/2", b"forgotten\n")
    assert_eq({}, client.fetch(wait_ms=1))

    bad = {(b"t", 4): 1, (b"t", 50): 0}
    assert_eq({4: OUT_OF_RANGE, 50: UNKNOWN_TOPIC}, errors(client.fetch(bad, wait_ms=FOREVER)))
    assert_eq({}, client.fetch(forget=bad))

    client.epoch += 1
    assert_eq(({}, WRONG_EPOCH), (client.fetch(), client.error))
    client.epoch -= 1
    other = Fetcher(Connection(kafka.port))
    other.session, other.epoch = client.session, client.epoch
    assert_eq(({}, NO_SESSION), (other.fetch(), other.error), "another connection's session")

    # The epoch -1 asks for no session.
    other.session, other.epoch = 0, -1
    for _ in range(2):
        assert_eq((50, 0), (len(other.fetch(everything)), other.session))

    client.send(wait_ms=FOREVER)
    os.rmdir(topic("t"))
    assert_eq({UNKNOWN_TOPIC}, set(errors(client.receive()).values()))
    make_topic("t", 50)
    append("t/0", b"new\n")
    assert_eq([b"new"], values(client.fetch())[0], "the topic of the same name")
