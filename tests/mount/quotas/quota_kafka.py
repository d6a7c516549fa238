#!/usr/bin/env python3
# Kafka clients get throttle_time_ms and are held back if they ignore it. They share one budget with
# the mount, are subject to the other quotas, and can administer them.
import struct

from clients import Kafka, answer_of, batch_builder, short
from kafka_administration import Administrator
from kafka_group_client import GroupClient
from kafka_wire import (
    Transactional, array, batch, error_at, fetch_body, fetched, pack, produce_body, settled, sized)
from logins import set_logins
from quotas import *
from share_client import Session, ShareClient

from kafka.protocol import admin  # isort: skip

PRODUCE, CONSUME = "producer_byte_rate", "consumer_byte_rate"
VALUE = b"x" * 5000
DENIED, INVALID, POLICY = 31, 42, 44
EXACT, DEFAULT, ANY = 0, 1, 2


def connect(uid):
    return contextlib.closing(Administrator(kafka.port, str(uid), str(uid)))


def send_produce(c, client_id=b"c", codec=0):
    body = produce_body(b"t", batch([VALUE], codec=codec))
    c.socket.sendall(sized(pack("hhi", 0, 3, 77) + short(client_id) + body))


def throttle_s(c):
    """Of a Produce response."""
    response = c.receive()
    assert_eq(0, error_at(response, -22))
    return struct.unpack(">i", response[-4:])[0] // 1000


def check_produce():
    set_quotas(f"user={ANNA} client-id=* {PRODUCE}=1", f"user={ANNA} client-id=own {PRODUCE}=2")
    with connect(ANNA) as first, connect(ANNA) as second, connect(BOB) as bob:
        send_produce(first, codec=1)
        assert_eq(True, 4800 < throttle_s(first) < 5100, "the uncompressed bytes count once")
        assert_counted(ANNA, PRODUCE, 5000, overhead=100)
        send_produce(second, b"own")
        assert_eq(True, 2400 < throttle_s(second) < 2550, "a named client ID has its own budget")
        send_produce(first)
        send_produce(second, b"invented")
        wait_until(lambda: throttled(PRODUCE) == 2)
        send_produce(bob)
        assert_eq((0, 3), (throttle_s(bob), len(records("t/0@0...json"))))
        set_quotas(f"remove user={ANNA} client-id=*", f"remove user={ANNA} client-id=own")
        assert_eq((0, 0, 5), (throttle_s(first), throttle_s(second), len(records("t/0@0...json"))))


def check_reload():
    """With --direct, the connection is lent to the broker by then."""
    with connect(ANNA) as c:
        for _ in range(40):
            assert_eq(0, c.produce(b"u", batch([b"x"])))
        set_quotas(f"user={ANNA} {PRODUCE}=1")
        as_user(ANNA, write_to, topic("u/0"), VALUE + b"\n")
        before = throttled(PRODUCE)
        c.send(0, 3, produce_body(b"u", batch([b"held"])))
        wait_until(lambda: throttled(PRODUCE) > before)
        run(TOPICFS, "reload", MNT, cwd="/")
        assert_eq(0, error_at(c.receive(), -22))
    assert_eq(b"x\n" * 40 + VALUE + b"\nheld\n", read("u/0"))
    set_quotas(f"remove user={ANNA}")


def check_fetch():
    set_quotas(f"user=* {CONSUME}=1")
    with connect(ANNA) as c:
        response = c.ask(1, 4, fetch_body(b"t", 1))
        assert_eq(1, sum(1 for b in fetched(response) for _ in b), "the response is shortened")
        assert_eq(True, 4800 < struct.unpack_from(">i", response)[0] // 1000 < 5100)
        assert_counted(ANNA, CONSUME, 5000, overhead=100)
        c.send(1, 4, fetch_body(b"t", 2))
        wait_until(lambda: throttled(CONSUME))
        set_quotas("remove user=*")
        assert_eq(3, sum(1 for b in fetched(c.receive()) for _ in b))


def check_compressed_fetch():
    """The response is shortened by its uncompressed bytes, which are the ones that count."""
    make_topic("z", 1, "compression.type=producer")
    b = batch_builder(2, 1, 0, -1, 0, -1, 1 << 30)
    b.append(0, None, None, b"x" * 60000, [])
    built = bytes(b.build())
    with connect(ANNA) as c:
        for _ in range(50):
            assert_eq(0, c.produce(b"z", built))
        for rate, cnt in (400_000_000, 50), (400_000, 2):
            set_quotas(f"user=* {CONSUME}={rate}")
            assert_eq(cnt, len(fetched(c.ask(1, 10, fetch_body(b"z", 0, 10)), 10)))
    set_quotas("remove user=*")


def check_share_fetch():
    make_group("q", "mode=queue")
    set_quotas(f"user=* {CONSUME}=1")
    with contextlib.closing(ShareClient(kafka.port, str(ANNA), str(ANNA))) as c:
        session = Session(c, "q", "member", "t")
        assert_eq(1, len(session.fetch(1, MaxWaitMs=10000)))
        assert_eq(True, 4800 < session.response["ThrottleTimeMs"] // 1000 < 5200)
    set_quotas("remove user=*")


def check_amounts():
    set_quotas(f"user={ANNA} partitions=2 transaction_bytes=8000")
    with connect(ANNA) as c:
        assert_eq((POLICY, POLICY), (c.create("a", 3, dry=True), c.create("a", 3)))
        assert_eq((0, POLICY), (c.create("a", 2), c.grow("a", 3)))
        assert_eq(POLICY, error_at(c.ask(3, 1, array(short(b"auto"))), -13))
        producer = Transactional(c, b"tx")
        assert_eq((0, 0), (settled(producer.begin), producer.produce(0, VALUE)))
        assert_eq(True, producer.produce(1, VALUE) != 0)
        assert_eq(True, producer.produce(1, VALUE, codec=1) != 0, "counted uncompressed")
        assert_errors_line("exceeds its quota transaction_bytes=8000")
        assert_eq(0, producer.abort())
    wait_until(lambda: not usage(ANNA)["transaction_bytes"]["used"])
    set_quotas(f"remove user={ANNA}")


def is_served(c, key=3, body=b"\0\0\0\0"):
    with contextlib.suppress(ConnectionError):
        c.send(key, 1, body)
        return answer_of(c.responses) is not None
    return False


def check_connections():
    set_quotas("user=* connections=1")
    wait_until(lambda: not usage(ANNA)["connections"]["used"])
    with contextlib.closing(GroupClient(kafka.port, str(ANNA), str(ANNA))) as first:
        assert_eq(True, is_served(first))
        with connect(ANNA) as second, connect(BOB) as bob:
            assert_eq((False, True), (is_served(second), is_served(bob)))
        first.send(90, 0, b"\0\2\2g\2\2t\1\0\0\0")
        assert first.receive().count(first.topic_id("t"))
        with connect(ANNA) as second:
            assert_eq(False, is_served(second, 21, bytes(8)))
        assert_eq(1, usage(ANNA)["connections"]["used"])
    wait_until(lambda: not usage(ANNA)["connections"]["used"])
    with connect(ANNA) as c:
        assert_eq((True, 1), (is_served(c, 21, bytes(8)), usage(ANNA)["connections"]["used"]))
        run(TOPICFS, "reload", MNT, cwd="/")
        assert_eq((True, 1), (is_served(c, 21, bytes(8)), usage(ANNA)["connections"]["used"]))
    set_quotas("remove user=*")


def alter(c, version, *entries, dry=False):
    kind = admin.AlterClientQuotasRequest.EntryData
    got = c.call(admin.AlterClientQuotasRequest, version, validate_only=dry, entries=[
        kind(entity=[kind.EntityData(entity_type=t, entity_name=n) for t, n in entity.items()],
             ops=[kind.OpData(key=k, value=v or 0.0, remove=v is None) for k, v in ops.items()])
        for entity, ops in entries])
    assert_eq([entity for entity, _ in entries],
              [{n.entity_type: n.entity_name for n in e.entity} for e in got.entries])
    return [e.error_code for e in got.entries]


def describe(c, version, *components, strict=False):
    kind = admin.DescribeClientQuotasRequest
    got = c.call(kind, version, strict=strict, components=[
        kind.ComponentData(entity_type=t, match_type=m, match=n) for t, m, n in components])
    return got.error_code or [({n.entity_type: n.entity_name for n in e.entity},
                               {v.key: v.value for v in e.values}) for e in got.entries]


def check_administration(version):
    default = ({"user": None}, {PRODUCE: 1024000.0, "partitions": 9.0})
    both = ({"user": "eve", "client-id": "*"}, {CONSUME: 2048000.0})
    bad = [({"user": "eve"}, {"request_percentage": 50.0}), ({"ip": None}, {PRODUCE: 1.0}),
           ({"user": "eve"}, {PRODUCE: 1.5}), ({"user": "eve"}, {PRODUCE: -1.0}),
           ({"user": "eve"}, {PRODUCE: float("nan")}), ({"user": "a\nuser=b"}, {PRODUCE: 1.0}),
           ({"client-id": "c"}, {"connections": 1.0}), ({}, {PRODUCE: 1.0})]
    with connect(0) as c, connect(ANNA) as anna:
        assert_eq(([DENIED], DENIED), (alter(anna, version, default), describe(anna, version)))
        assert_eq(([0], []), (alter(c, version, default, dry=True), describe(c, version)))
        assert_eq([0] + [INVALID] * len(bad) + [0], alter(c, version, default, *bad, both))
        assert_eq(f"user=* {PRODUCE}=1024000 partitions=9\n"
                  f"user=eve client-id=\\* {CONSUME}=2048000\n", text_of(MNT + "/cluster/quotas"))
        assert_eq([default, both], describe(c, version, ("user", ANY, None)))
        assert_eq([default], describe(c, version, ("user", ANY, None), strict=True))
        assert_eq([default], describe(c, version, ("user", DEFAULT, None)))
        assert_eq([both], describe(c, version, ("client-id", EXACT, "*")))
        assert_eq([], describe(c, version, ("ip", ANY, None)))
        assert_eq(INVALID, describe(c, version, ("user", EXACT, None)))
        assert_eq([0, 0], alter(c, version, *[(e, dict.fromkeys(v)) for e, v in (default, both)]))
        assert_eq([], describe(c, version))


prepare_users()
with Broker(), Kafka("--tokens", TOKENS) as kafka:
    set_logins("open")
    make_topic("t")
    make_topic("u")
    check_produce()
    check_reload()
    check_fetch()
    check_compressed_fetch()
    check_share_fetch()
    check_amounts()
    check_connections()
    check_administration(0)
    check_administration(1)
