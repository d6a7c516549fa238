#!/usr/bin/env python3
# flags: slow
# With --direct, the gateway lends busy connections to the broker. A client must not notice when a
# loan begins or ends, unless the broker crashes.
import os
import re
import signal
import socket

from clients import Kafka, short
from kafka_wire import (Connection, Fetcher, batch, error_at, fetch_body, fetched, pack,
                        produce_body, sized)
from logins import set_logins
from t import (CASE_DIR, MNT, TOPICFS, Broker, allow_log, append, assert_eq, make_topic, read, run,
               topic, wait_until)

CORRUPT, DENIED, GZIP = 2, 29, 1
BIG = [b"%d " % n * 250 for n in range(1000, 7000)]


def metric(name):
    with open(MNT + "/metrics", encoding="ascii") as f:
        return int(re.search(rf"\ntopicfs_{name} (\d+)", f.read())[1])


def is_lent(via):
    before = metric("kafka_direct_requests_total")
    assert_eq(0, via.produce(b"warm", batch([b"x"])))
    return metric("kafka_direct_requests_total") > before


def lent(*login):
    via = Connection(kafka.port, *login)
    assert any(is_lent(via) for _ in range(40)), "the connection was not lent"
    return via


def frame(key, version, body):
    return sized(pack("hhi", key, version, 77) + short(b"c") + body)


def produce_frame(name, value, acks=-1, **how):
    return frame(0, 3, produce_body(name, batch([value], **how), acks=acks))


def values_of(response):
    batches = fetched(response)
    assert all(b.validate_crc() for b in batches)
    return [r.value for b in batches for r in b]


def check_requests_that_end_a_loan():
    make_topic("t")
    good = batch([b"good"])
    for request, error in ((frame(0, 3, produce_body(b"t", good[:-1] + b"!")), CORRUPT),
                           (frame(0, 3, produce_body(b"t", pack("q", -5) + good[8:])), 0),
                           (produce_frame(b"t", b"z" * 200, codec=GZIP), 0),
                           (frame(18, 0, b""), None)):
        via, last = lent(), produce_frame(b"t", b"last")
        via.socket.sendall(produce_frame(b"t", b"silent", acks=0) + produce_frame(b"t", b"first")
                           + request + last[:30])
        assert_eq(0, error_at(via.receive(), -22))
        assert_eq(error or 0, error_at(via.receive(), 0 if error is None else -22))
        via.socket.sendall(last[30:])
        assert_eq(0, error_at(via.receive(), -22))
        assert not is_lent(via)
    assert_eq([line for middle in ([], [b"good"], [b"z" * 200], [])
               for line in (b"silent", b"first", *middle, b"last")], read("t/0").split())

    for malformed in (frame(1, 4, b"\0"), pack("i", -4), pack("i", 200 << 20)):
        via = lent()
        via.socket.sendall(malformed)
        assert_eq(b"", via.responses.read())


def check_fetches():
    make_topic("big", 2)
    for n in range(2):
        for first in range(0, len(BIG), 100):
            append(f"big/{n}", b"\n".join(BIG[first:first + 100]) + b"\n")
    client, got, before = Fetcher(lent()), [[], []], metric("kafka_read_ahead_bytes_total")
    while got != [BIG, BIG]:
        response = client.fetch({(b"big", n): len(got[n]) for n in range(2)}, max_bytes=8 << 20)
        for (_, n), part in response.items():
            got[n] += part.values
            assert_eq(BIG[:len(got[n])], got[n])
    assert metric("kafka_read_ahead_bytes_total") > before
    assert is_lent(client.via)

    # Only a tiny response is sent without its codec.
    make_topic("packed", 1, "compression.type=uncompressed")
    via = lent()
    assert_eq(0, Connection(kafka.port).produce(b"packed", batch([b"z" * 200], codec=GZIP)))
    assert_eq([b"z" * 200], values_of(via.ask(1, 4, fetch_body(b"packed", 0))))
    assert is_lent(via)
    # A cached batch needs no gateway, but a batch that is too small for the cache does.
    before = metric("kafka_cached_bytes_total")
    assert_eq(0, Connection(kafka.port).produce(b"packed", batch(BIG[:9], codec=GZIP)))
    assert_eq([0] + [GZIP] * 9, via.codecs(b"packed"))
    assert is_lent(via) and metric("kafka_cached_bytes_total") > before
    assert_eq(0, Connection(kafka.port).produce(b"packed", batch([b"z" * 2000], codec=GZIP)))
    assert_eq([], via.codecs(b"packed"))
    assert_eq([GZIP] * 11, via.codecs(b"packed"))


def check_small_batch_in_a_backlog():
    """A batch that is too small to be stored compressed neither prevents nor ends a loan."""
    make_topic("mixed")
    for values in [b"z" * 2000], [os.urandom(50000).hex().encode()]:
        assert_eq(0, Connection(kafka.port).produce(b"mixed", batch(values, codec=GZIP)))
    via = Connection(kafka.port)
    assert_eq([GZIP, GZIP], via.codecs(b"mixed"))
    assert any(via.codecs(b"mixed") == [0, GZIP] for _ in range(40)), "no direct response"
    assert is_lent(via)


def check_reload():
    """Three clients are in the middle of a request, of a wait and of a response."""
    make_topic("r")
    sender, waiter, reader, request = lent(), lent(), lent(), produce_frame(b"r", b"split")
    sender.socket.sendall(request[:30])
    waiter.send(1, 4, fetch_body(b"r", 0, wait_ms=600000))
    reader.socket.sendall(frame(1, 4, fetch_body(b"big", 0)) * 20)
    wait_until(lambda: metric("kafka_fetches_waiting") == 1)
    run(TOPICFS, "reload", MNT)
    assert_eq([], values_of(waiter.receive()))
    sender.socket.sendall(request[30:])
    assert_eq(0, error_at(sender.receive(), -22))
    assert_eq(b"split\n", read("r/0"))
    for _ in range(20):
        values = values_of(reader.receive())
        assert values and values == BIG[:len(values)]
    assert any(is_lent(sender) for _ in range(40))


def check_ends():
    via = lent()
    via.socket.sendall(produce_frame(b"warm", b"x"))
    via.socket.shutdown(socket.SHUT_WR)
    assert_eq(0, error_at(via.receive(), -22))
    assert_eq(b"", via.responses.read())

    via = lent()
    via.send(1, 4, fetch_body(b"r", 1, wait_ms=600000))
    wait_until(lambda: metric("kafka_fetches_waiting") == 1)
    via.close()
    wait_until(lambda: metric("kafka_fetches_waiting") == 0)

    via = lent()
    os.kill(broker.pid, signal.SIGKILL)
    assert_eq(b"", via.responses.read())

    via = lent()
    kafka.kill()
    assert_eq(b"", via.responses.read())


allow_log("signal 9|SIGKILL|[Kk]illed")
with Broker() as broker:
    set_logins("open")
    make_topic("warm")
    with Kafka(direct=False) as kafka:
        relayed = Connection(kafka.port)
        assert not any(is_lent(relayed) for _ in range(40))
    if not os.geteuid():
        os.chmod(CASE_DIR, 0o755)
        os.chmod(topic("warm"), 0o777)
        make_topic("private")
        os.chmod(topic("private"), 0o700)
        with open("tokens", "w", encoding="ascii") as tokens:
            tokens.write("user-token nobody\n")
        with Kafka("--tokens", "tokens", direct=True) as kafka:
            user = lent("nobody", "user-token")
            assert_eq(DENIED, user.produce(b"private", batch([b"x"])))
            assert is_lent(user)
    kafka = Kafka(direct=True)
    try:
        check_requests_that_end_a_loan()
        check_small_batch_in_a_backlog()
        check_fetches()
        check_reload()
        check_ends()
    finally:
        kafka.kill()
