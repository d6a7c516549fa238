#!/usr/bin/env python3
# librdkafka, kafka-python and HTTP clients log in as the cluster's users and as those of a token
# file, with every mechanism. They then act as that user. A failure does not show whether the user
# exists.
import http.client
import ssl

from t import *
from clients import *
from confluent_kafka import Producer
from kafka import KafkaAdminClient
from kafka_wire import Connection, batch
from logins import *
from web import Client, Web, refused

if os.geteuid():
    skip("needs root")
PASSWORD, TOKEN, FILE_TOKEN = 'pä ss:"w', "annas-0123456789", "from-the-file"
CA = "tls/ca.pem"


def connect():
    return Connection(kafka.port, ca_file=CA)


def check_librdkafka():
    ways = [{"security.protocol": "SASL_SSL", "sasl.mechanism": mechanism, "sasl.username": "anna",
             "sasl.password": PASSWORD} for mechanism in ("PLAIN", *MECHANISMS)]
    ways.append({"security.protocol": "SSL", "ssl.certificate.location": "clients/anna.pem",
                 "ssl.key.location": "clients/anna.key"})
    # SASL takes precedence over the certificate.
    ways.append({**ways[1], "ssl.certificate.location": "clients/bob.pem",
                 "ssl.key.location": "clients/bob.key"})
    producers = [Producer({"bootstrap.servers": kafka.address, "ssl.ca.location": CA, **way})
                 for way in ways]
    for producer in producers:
        producer.list_topics("annas", 20)
        producer.produce("annas", b"x")
    for producer in producers:
        assert_eq(0, producer.flush(20))
    assert_eq(b"x\n" * len(ways), read("annas/0"))


def check_kafka():
    KafkaAdminClient(bootstrap_servers=kafka.address, security_protocol="SASL_SSL", ssl_cafile=CA,
                     sasl_mechanism=MECHANISMS[1], sasl_plain_username="anna",
                     sasl_plain_password=PASSWORD).close()
    for mechanism, version in zip(MECHANISMS, (0, 1), strict=True):
        for user, secret, error in (("anna", PASSWORD, 0), ("4000", FILE_TOKEN, 29)):
            via = connect()
            assert scram(via, mechanism, user, secret, version)
            assert_eq(error, via.produce(b"annas", batch([b"x"])))
        assert not scram(connect(), mechanism, "anna", FILE_TOKEN, version)

    via = Connection(kafka.port, "anna", TOKEN, CA)
    assert scram(via, MECHANISMS[0], "anna", PASSWORD), "re-authentication"
    assert_eq(0, via.produce(b"annas", batch([b"x"])))
    assert not scram(via, MECHANISMS[0], "4000", FILE_TOKEN), "the user cannot change"
    via.send(3, 0, b"\0\0\0\0")
    assert is_closed(via)

    # Half a login is none.
    via = connect()
    assert start_sasl(via, MECHANISMS[0], 1)(b"n,,n=anna,r=x")
    via.send(3, 0, b"\0\0\0\0")
    assert is_closed(via)

    real, unknown, again, other = (
        start_sasl(connect(), MECHANISMS[0], 1)(b"n,,n=%s,r=x" % name).split(b",", 1)[1]
        for name in (b"anna", b"nn", b"nn", b"mm"))
    assert unknown == again != other and len(real) == len(unknown), (real, unknown, again, other)


def with_certificate(name):
    context = ssl.create_default_context(cafile=CA)
    context.load_cert_chain(name + ".pem", name + ".key")
    client = Client(web.port)
    client.http = http.client.HTTPSConnection("localhost", web.port, timeout=40, context=context)
    return client


def check_http():
    def publish(client, **headers):
        return client.post("topics/annas/messages", {"value": "x"}, **headers)

    for headers in (basic("anna", PASSWORD), basic("anna", PASSWORD), basic("anna", TOKEN),
                    {"Authorization": "Bearer " + TOKEN}):
        assert_eq(201, publish(web, **headers).status)
    refused(403, publish(web, **basic("4000", FILE_TOKEN)))
    assert_eq(*(refused(401, publish(web, **basic(user, TOKEN))) for user in ("bob", "nn")))
    refused(401, publish(web.another(PASSWORD[-5:])))
    refused(401, publish(web), "authentication required")

    assert_eq(201, publish(with_certificate("clients/anna")).status)
    refused(403, publish(with_certificate("clients/bob")))
    refused(401, publish(with_certificate("clients/carl")), "not a user")
    refused(401, publish(with_certificate("tls/anna")), "not signed")

    # Groups apply at once, and a password stops working although it has been cached.
    write_users("bob groups=3000\nanna password=new")
    assert_eq(201, publish(with_certificate("clients/bob")).status)
    wait_until(lambda: publish(web, **basic("anna", PASSWORD)).status == 401)
    assert_eq(201, publish(web, **basic("anna", "new")).status)


os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as f:
    f.write(f"unused 4000\n{FILE_TOKEN} 4000\n")
options = ("--users", "--tokens", "tokens", *make_certificates("anna", "bob", "carl"))
run(TOPICFS, "cert", "tls", "anna@localhost", cwd=CASE_DIR)
with Broker(), Kafka(*options) as kafka, Web(*options, tls=CA) as web:
    write_users(f'anna password="pä ss:\\"w" token={TOKEN}\nbob')
    make_topic("annas")
    os.chown(topic("annas"), 2000000000, 3000)
    os.chmod(topic("annas"), 0o775)
    check_librdkafka()
    check_kafka()
    check_http()
