#!/usr/bin/env python3
# A request over a byte rate or over the connection quota gets 429 with Retry-After, and has no
# effect. A request that was admitted is paced. HTTP shares its budgets with the mount.
from concurrent.futures import ThreadPoolExecutor

from logins import set_logins
from quotas import *
from web import Web, refused

PRODUCE, CONSUME = "producer_byte_rate", "consumer_byte_rate"
VALUE = "x" * 4999
TEXT = {"Content-Type": "text/plain"}


def connect(uid):
    return contextlib.closing(web.another(str(uid)))


def await_gateway(key):
    """Waits until the gateway knows that the rate is used up, without transferring anything."""
    method, body = ("POST", {}) if key == PRODUCE else ("GET", None)
    with connect(ANNA) as c:
        wait_until(lambda: c.ask(method, "topics/none/messages", body).status == 429)


def assert_throttled(answer, key):
    problem = refused(429, answer, f"uid {ANNA} is over its quota {key}")
    assert_eq(("EDQUOT", "not_done"), (problem["errno"], problem["outcome"]))
    assert_eq(True, 4700 < int(answer.headers["Retry-After"]) < 6000, answer.headers["Retry-After"])


def check_produce():
    set_quotas(f"user={ANNA} {PRODUCE}=1")
    with connect(ANNA) as c, connect(BOB) as bob:
        assert_eq(201, c.post("topics/t/messages", {"value": VALUE}).status)
        assert_counted(ANNA, PRODUCE, 5000)
        await_gateway(PRODUCE)
        assert_throttled(c.post("topics/t/messages", {"value": "rejected"}), PRODUCE)
        assert_throttled(c.ask("PATCH", "topics/t/producers/p", "a\n", {"Upload-Offset": "0"}),
                         PRODUCE)
        assert_eq(200, c.get("topics/t/messages").status)
        assert_eq(201, bob.post("topics/t/messages", {"value": VALUE}).status)
    assert_eq((VALUE + "\n").encode() * 2, read("t/0"))


def check_large_body():
    set_quotas(f"user={ANNA} {PRODUCE}=1")
    body, before = (VALUE + "\n") * 300, throttled(PRODUCE)
    with connect(ANNA) as c, ThreadPoolExecutor(1) as pool:
        answer = pool.submit(c.ask, "POST", "topics/large/messages", body, TEXT, False)
        wait_until(lambda: throttled(PRODUCE) > before)
        assert_eq(True, 0 < len(read("large/0")) < len(body))
        set_quotas(f"remove user={ANNA}")
        assert_eq(201, answer.result().status)
    assert_eq(body.encode(), read("large/0"))


def check_consume():
    make_group("q", "mode=queue")
    set_quotas(f"user={ANNA} {CONSUME}=1")
    as_user(ANNA, lambda: os.read(os.open(topic("t/0"), os.O_RDONLY), 5000))
    await_gateway(CONSUME)
    with connect(ANNA) as c:
        assert_throttled(c.get("topics/t/messages"), CONSUME)
        assert_throttled(c.get("topics/t/messages?group_id=g"), CONSUME)
        assert_throttled(c.post("consumer-groups/q/receive", {"topic": "t"}), CONSUME)
        assert_eq(200, c.get("topics/t").status)
        set_quotas(f"user={ANNA} {CONSUME}=1")
        before = throttled(CONSUME)
        c.http.request("GET", "/api/v1/topics/t/messages?to=latest", headers={
            "Accept": "text/event-stream", "Authorization": f"Bearer {ANNA}"})
        stream = c.http.getresponse()
        wait_until(lambda: throttled(CONSUME) > before)
        set_quotas(f"remove user={ANNA}")
        assert_eq((200, 2), (stream.status, stream.read().count(VALUE.encode())))


def used():
    return usage(ANNA)["connections"]["used"]


def check_connections():
    set_quotas(f"user={ANNA} connections=1 partitions=0")
    wait_until(lambda: not used())
    with connect(ANNA) as first, connect(ANNA) as second:
        wait_until(lambda: first.get("topics/t").status == 200 and used())
        for _ in range(2):
            assert_eq(201, first.post("topics/t/messages", {"value": "v"}).status)
            answer = second.get("topics/t")
            refused(429, answer, "connections=1")
            assert_eq(("1", "close"), (answer.headers["Retry-After"], answer.headers["Connection"]))
            run(TOPICFS, "reload", MNT, cwd="/")
        refused(507, first.post("topics", {"name": "new"}), "exceed its quota partitions=0")
    wait_until(lambda: not used())


prepare_users()
with Broker(), Web("--tokens", TOKENS) as web:
    set_logins("open")
    make_topic("t")
    make_topic("large")
    check_produce()
    check_large_body()
    check_consume()
    check_connections()
