#!/usr/bin/env python3
# flags: waits timeout=120
# With tokens, a client authenticates with or without TLS, and gets that user's permissions on the
# mount regardless of concurrent clients. An unauthenticated client gets no access.
import pwd

from logins import set_logins
from t import *
from clients import *

import confluent_kafka
from confluent_kafka import admin

if os.geteuid():
    skip("needs root")
USER = "nobody"
uid = pwd.getpwnam(USER).pw_uid


def settings(name, token, **more):
    return {"bootstrap.servers": kafka.address, "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "PLAIN", "sasl.username": name, "sasl.password": token, **more}


def produced(client, name, value):
    """Produces one record. Returns None, or the name of the error."""
    told = []
    try:
        client.produce(name, value=value, on_delivery=lambda error, _: told.append(error))
    except confluent_kafka.KafkaException as e:  # The client caches the rejection.
        return e.args[0].name()
    assert_eq(0, client.flush(30))
    return told[0] and told[0].name()


def refused(*words):
    """Checks that kcat gets no information about the topics."""
    assert b"topic" not in kafka.kcat("-L", "-m", "2", *words, status=1)


os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as f:
    f.write(f"root-token root\nuser-token {USER}\n")
run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key.pem", "-out",
    "cert.pem", "-days", "2", "-subj", "/CN=localhost", "-addext",
    "subjectAltName=IP:127.0.0.1", cwd=CASE_DIR)

with Broker():
    set_logins("open")
    make_topic("t")
    os.chmod(topic("t"), 0o755)
    append("t/0", b"one\n")
    with Kafka("--tokens", "tokens") as kafka:
        root = confluent_kafka.Producer(settings("root", "root-token"))
        user = confluent_kafka.Producer(settings(USER, "user-token"))
        assert_eq("TOPIC_AUTHORIZATION_FAILED", produced(user, "t", b"x"))
        assert_eq(None, produced(root, "t", b"two"))
        assert_eq("TOPIC_AUTHORIZATION_FAILED", produced(user, "t", b"x"))
        assert_eq(b"one\ntwo\n", read("t/0"))
        # A user owns the topics that it creates.
        client = admin.AdminClient(settings(USER, "user-token"))
        client.create_topics([admin.NewTopic("mine", 1)])["mine"].result(20)
        assert_eq(uid, os.stat(topic("mine")).st_uid)
        assert_eq(None, produced(user, "mine", b"x"))
        # A user cannot join a group without permission to commit in it.
        make_group("g")
        os.chmod(group("g"), 0o755)
        consumer = confluent_kafka.Consumer(settings(USER, "user-token", **{"group.id": "g"}))
        consumer.subscribe(["t"])
        error = wait_until(lambda: consumer.poll(1), 30, "it is refused").error()
        assert_eq("GROUP_AUTHORIZATION_FAILED", error.name())
        consumer.close()

        refused()
        assert_eq(None, kafka.ask(18, 0, b"x" * 20000))
        login = ("-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN", "-X")
        refused(*login, "sasl.username=root", "-X", "sasl.password=user-token")
        refused(*login, "sasl.username=root", "-X", "sasl.password=")

    with Kafka("--tokens", "tokens", "--tls-cert", "cert.pem", "--tls-key", "key.pem") as kafka:
        tls = {"security.protocol": "SASL_SSL", "ssl.ca.location": CASE_DIR + "/cert.pem"}
        user = confluent_kafka.Producer(settings(USER, "user-token", **tls))
        assert_eq(None, produced(user, "mine", b"y" * 500000))
        assert_eq("TOPIC_AUTHORIZATION_FAILED", produced(user, "t", b"x"))
        consumer = confluent_kafka.Consumer(settings(USER, "user-token", **tls, **{
            "group.id": "own", "auto.offset.reset": "earliest"}))
        consumer.subscribe(["mine"])
        assert_eq([1, 500000], [len(consumer.poll(30).value()) for _ in range(2)])
        consumer.close()
        refused()
