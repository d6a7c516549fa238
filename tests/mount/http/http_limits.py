#!/usr/bin/env python3
# flags: slow
# Requests that exceed a limit are rejected immediately, and idle connections are closed. A slow or
# silent client does not delay others. HTTPS serves the same API.
import socket

from t import *
from web import *

MESSAGES = "topics/t/messages"
MIB = 1 << 20


def connect():
    return socket.create_connection(("127.0.0.1", web.port), 10)


def send(s, text, body=b""):
    s.sendall(text.replace("\n", "\r\n").encode() + body)


def connect_silently():
    """Returns connections that send nothing, or only the start of a request."""
    silent = [connect() for _ in range(200)]
    for s in silent[:100]:
        send(s, POST + "Content-Length: 100\n\n", b"{")
    return silent


def status_of(s):
    """Returns the status of the next response, or None if the connection is closed."""
    head = s.recv(1000)
    return int(head.split()[1]) if head else None


POST = f"POST {API}{MESSAGES} HTTP/1.1\nHost: localhost\nContent-Type: application/json\n"

with Broker(), Web() as web:
    make_topic("t")

    # An oversized body is rejected before it is sent.
    with connect() as s:
        send(s, POST + f"Content-Length: {64 * MIB + 1}\n\n")
        assert_eq(413, status_of(s))
    with connect() as s:
        send(s, f"GET /healthz HTTP/1.1\nHost: localhost\nX: {'x' * 17000}\n\n")
        assert_eq(431, status_of(s))
    with connect() as s:
        send(s, f"GET /healthz HTTP/1.1\nHost: localhost\nX: {'x' * 15000}\n\n")
        assert_eq(200, status_of(s))

    # Records up to the topic's limit are accepted. One more byte gets the broker's error message.
    for size in (MIB, 1048588):
        assert_eq(201, web.post(MESSAGES, {"value": "x" * size}).status)
        assert_eq(size, len(web.get(MESSAGES + "?from=-1").json["messages"][0]["value"]))
    refused(413, web.post(MESSAGES, {"value": "x" * 1048589}), "max.message.bytes")
    assert_eq(0, web.get(MESSAGES + "?from=-1&max_messages=1").json["messages"][0]["offset"] - 1)

    # A large batch is written in pieces, and an error reports how many records were stored.
    lines = "".join(f'{{"value":"{i:01000}"}}\n' for i in range(1500))
    answer = web.ask("POST", MESSAGES, lines, {"Content-Type": "application/x-ndjson"})
    assert_eq([i + 2 for i in range(1500)], [r["offset"] for r in answer.json["results"]])
    web.ask("PATCH", "topics/t", {"config": {"max.message.bytes": 2000}})
    problem = refused(413, web.ask("POST", MESSAGES, lines + '{"value":"%s"}' % ("y" * 3000),
                                   {"Content-Type": "application/x-ndjson"}))
    assert 1000 < problem["stored"] <= 1500, problem
    assert_eq(problem["stored"] + 1502, web.get("topics").json["topics"][0]["records"])

with Broker(), Web("--idle-timeout", "4") as web:
    for s in connect_silently():
        assert_eq(None, status_of(s))
        s.close()

# Silent and slow clients delay only themselves: the others finish while they are connected.
with Broker(), Web("--idle-timeout", "600") as web:
    silent = connect_silently()
    for _ in range(100):
        assert_eq(201, web.post(MESSAGES, {"value": "x"}).status)
    for s in silent:
        s.setblocking(False)
        assert_errno("EAGAIN", s.recv, 1)
        s.close()

    # The limit is a thousand connections.
    many = []
    for _ in range(1010):
        many.append(connect())
    send(many[-1], "GET /api/v1/topics HTTP/1.1\nHost: localhost\n\n")
    assert_eq(503, status_of(many[-1]))
    send(many[500], "GET /healthz HTTP/1.1\nHost: localhost\n\n")
    assert_eq(200, status_of(many[500]))
    for s in many:
        s.close()
    wait_until(lambda: web.another().get("/healthz").status == 200)

run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key.pem", "-out",
    "cert.pem", "-days", "2", "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost",
    cwd=CASE_DIR)
bad = subprocess.run([TOPICFS, "http", "--mount", MNT, "--listen", "127.0.0.1:0", "--tls-cert",
                      "cert.pem", "--tls-key", "cert.pem"], cwd=CASE_DIR, capture_output=True,
                     text=True, check=False, timeout=30)
assert_eq((1, 1), (bad.returncode, bad.stderr.count("\n")))
assert "--tls-cert and --tls-key cert.pem, cert.pem: " in bad.stderr, bad.stderr
with Broker(), Web("--tls-cert", "cert.pem", "--tls-key", "key.pem", tls="cert.pem") as web:
    assert_eq(201, web.post(MESSAGES, {"value": "x" * 1000}).status)
    web.http.request("POST", API + MESSAGES, (b"x" * MIB for _ in range(130)),
                     {"Content-Type": "text/plain"})
    with web.http.getresponse() as response:
        assert_eq(413, json.load(response)["status"])
    assert_eq("x" * 1000, web.get(MESSAGES + "?from=-1").json["messages"][0]["value"])
