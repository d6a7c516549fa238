#!/usr/bin/env python3
# flags: slow waits timeout=120
# A session ends with its token, also on an event stream and on a connection that the broker serves.
# librdkafka logs in again in time, and keeps its connections.
import time

from t import *
from clients import *
from confluent_kafka import Consumer, Producer, TopicPartition
from kafka_wire import Connection, batch, produce_body
from logins import is_closed, set_logins
from oidc import Provider, log_in
from web import API, Client, Web

if os.geteuid():
    skip("needs root")
LIFETIME_S = 4


def direct_cnt():
    with open(MNT + "/metrics", encoding="utf-8") as f:
        return int(re.search(r"\ntopicfs_kafka_direct_requests_total (\d+)", f.read())[1])


def lend(via):
    before = direct_cnt()
    wait_until(lambda: not via.produce(b"t", batch([b"x"])) and direct_cnt() > before, 60)


def check_expiry():
    stream = Client(web.port, provider.token("anna", LIFETIME_S))
    stream.http.request("GET", API + "topics/t/messages", headers={
        "Accept": "text/event-stream", "Authorization": "Bearer " + stream.token})
    events = stream.http.getresponse()
    assert_eq(200, events.status)
    idle, renewed, lent = (Connection(kafka.port) for _ in range(3))
    for via in idle, renewed:
        assert 0 < log_in(via, provider.token("anna", LIFETIME_S)) <= 1000 * LIFETIME_S
    lend(renewed)
    assert log_in(renewed, provider.token("anna")) > 1000 * LIFETIME_S
    log_in(lent, provider.token("anna", LIFETIME_S))
    lend(lent)

    assert is_closed(lent)
    while events.fp.read1():
        pass
    assert_eq(0, renewed.produce(b"t", batch([b"x"])))
    expect_log("its token has expired")
    idle.send(0, 3, produce_body(b"t", batch([b"late"])))
    assert is_closed(idle)
    assert b"late" not in read("t/0")


def outlives_token():
    """Returns whether a producer and a consumer have worked past the expiry of their first tokens
    without an error. On a busy machine, librdkafka can log in too late."""
    errors = []
    # The client refreshes its token early, so that each login has a whole lifetime.
    settings = {"bootstrap.servers": kafka.address, "security.protocol": "SASL_PLAINTEXT",
                "sasl.mechanism": "OAUTHBEARER", "error_cb": errors.append,
                "oauth_cb": lambda config: (provider.token("anna", 2 * LIFETIME_S),
                                            time.time() + LIFETIME_S)}
    producer, consumer = Producer(settings), Consumer(settings | {"group.id": "g"})
    consumer.assign([TopicPartition("u", 0, read("u/0").count(b"\n"))])
    expiry = time.time() + 2 * LIFETIME_S + 1
    for is_last in iter(lambda: time.time() > expiry, None):
        value = os.urandom(4).hex().encode()
        producer.produce("u", value)
        assert_eq(0, producer.flush(30))
        assert_eq(value, consumer.poll(30).value())
        if is_last:
            break
    consumer.close()
    return not errors


allow_log("rejected a token")
provider = Provider()
with Broker(), Kafka(*provider.options(), direct=True) as kafka, Web(*provider.options()) as web:
    set_logins("open")
    for name in "t", "u":
        make_topic(name)
        os.chmod(topic(name), 0o777)
    check_expiry()
    wait_until(outlives_token, 90)
