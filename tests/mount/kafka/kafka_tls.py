#!/usr/bin/env python3
# flags: timeout=120
# TLS never blocks an event loop: not during a stalled handshake, and not for a client that
# pipelines requests of any size before it reads. A failed second login ends the access.
import pwd

from t import *
from clients import *
from kafka_wire import Connection, batch, error_at, fetch_body, fetched, produce_body

USER = pwd.getpwuid(os.geteuid()).pw_name
# Around the sizes of a TLS record and of the gateway's reads.
VALUES = [os.urandom(size) for size in (1, 16300, 7, 65400, 65536, 900000, 3, 40000, 40000, 5)]

with open("tokens", "w", encoding="utf-8") as f:
    f.write(f"token {USER}\n")
run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
    "-keyout", "key.pem", "-out", "cert.pem", "-days", "2", "-subj", "/CN=localhost", "-addext",
    "subjectAltName=IP:127.0.0.1", cwd=CASE_DIR)

with Broker(), Kafka("--tokens", "tokens", "--tls-cert", "cert.pem", "--tls-key",
                     "key.pem") as kafka:
    make_topic("t")
    stalled = [Connection(kafka.port) for _ in range(16)]
    for client in stalled:
        client.socket.sendall(b"\x16\x03\x01")

    # The login and the requests that exceed the limit for anonymous clients arrive together.
    via = Connection(kafka.port, ca_file="cert.pem")
    requests = [(17, 1, short(b"PLAIN")),
                (36, 0, struct.pack(">i", len(USER) + 7) + f"\0{USER}\0token".encode()),
                *((0, 3, produce_body(b"t", batch([value]))) for value in VALUES)]
    frames = [struct.pack(">hhi", key, version, 77) + short(b"c") + body
              for key, version, body in requests]
    via.socket.sendall(b"".join(struct.pack(">i", len(f)) + f for f in frames))
    assert_eq([0, 0], [error_at(via.receive(), 0) for _ in range(2)])
    assert_eq([0] * len(VALUES), [error_at(via.receive(), -22) for _ in VALUES])

    offsets = list(range(len(VALUES))) * 5
    for offset in offsets:
        via.send(1, 4, fetch_body(b"t", offset))
    for offset in offsets:
        got = {r.offset: r.value for b in fetched(via.receive()) for r in b}
        assert_eq(VALUES[offset], got[offset])

    assert_eq(58, via.log_in(USER, "wrong"))
    via.send(1, 4, fetch_body(b"t", 0))
    assert_eq(None, answer_of(via.responses))
