#!/usr/bin/env python3
# Publishing accepts plain lines and JSON arrays, but not from a foreign web page. A chunked body
# past the limit gets its response before it ends. Basic authentication needs the right user.
import base64
import gzip
import http.client
import os
import pwd
import select
import socket

from t import Broker, assert_eq, configure, make_topic, read
from web import API, Answer, Web, refused

MESSAGES = "topics/t/messages"
MIB = 1 << 20


def plain(body: bytes, **headers: str) -> Answer:
    return web.post(
        MESSAGES, body, **{"Content-Type": "text/plain; charset=utf-8", **headers}
    )


def lines_and_arrays() -> None:
    text = b'{"value":"as it is"}\n\n\xff\\n\r\nlast'
    assert_eq([0, 1, 2, 3], [r["offset"] for r in plain(text).json["results"]])
    assert_eq(
        201, plain(gzip.compress(b"zipped\n"), **{"Content-Encoding": "gzip"}).status
    )
    answer = web.post(MESSAGES, [{"value": "a"}, {"key": "k", "value": [1]}])
    assert_eq([None, "k"], [r["key"] for r in answer.json["results"]])
    refused(400, web.post(MESSAGES, [{"value": "lost"}, 7]), "message 2")
    refused(400, web.post(MESSAGES, '[{"value":"lost"}] x'), "not valid JSON")
    refused(400, web.post(MESSAGES, []), "no messages")
    refused(400, plain(b""), "no messages")
    assert_eq(text + b"\nzipped\na\n[1]\n", read("t/0"))
    # A line that does not fit into one write takes another path.
    configure("t", "max.message.bytes=3000000")
    long = b"short\n" + b'\xfe"' * MIB + b"\n"
    assert_eq(2, len(plain(long).json["results"]))
    assert read("t/0").endswith(b"[1]\n" + long)
    assert_eq("1.50", web.post(MESSAGES, '[{"key":1.50,"value":1}]').json["results"][0]["key"])


def foreign_pages() -> None:
    before, own = read("t/0"), f"http://127.0.0.1:{web.port}"
    for headers in (
        {"Origin": "http://example.org"},
        {"Origin": "null"},
        {"Referer": own + "0/form.html"},
        {"Sec-Fetch-Site": "cross-site"},
        {"Sec-Fetch-Site": "same-site"},
    ):
        refused(403, plain(b"forged\n", **headers), "cross-origin")
    refused(403, web.get(MESSAGES + "?group_id=g", **{"Sec-Fetch-Site": "cross-site"}))
    refused(415, web.post("/subjects/messages", "{}", **{"Content-Type": "text/plain"}))
    assert before == read("t/0")
    assert_eq(201, plain(b"x", Origin=own, **{"Sec-Fetch-Site": "same-origin"}).status)
    assert_eq(201, plain(b"x", Referer=own + "/index.html").status)


def endless_body() -> None:
    before = read("t/0")
    with socket.create_connection(("127.0.0.1", web.port), 20) as s:
        s.sendall(
            f"POST {API}{MESSAGES} HTTP/1.1\r\nHost: localhost\r\nContent-Type: text/plain\r\n"
            "Authorization: Bearer secret\r\nTransfer-Encoding: chunked\r\n\r\n".encode()
        )
        for _ in range(200):
            if select.select([s], [], [], 0)[0]:
                break
            s.sendall(b"100000\r\n" + b"x" * MIB + b"\r\n")
        response = http.client.HTTPResponse(s)
        response.begin()
        refused(
            413, Answer(response.status, response.headers, response.read()), "67108864"
        )
    assert before == read("t/0")


def basic(user: str) -> None:
    for sent, status in (
        (f"{user}:secret", 200),
        (f"{user}:wrong", 401),
        (f"{user}x:secret", 401),
        (":secret", 401),
        ("secret", 401),
        ("", 401),
    ):
        header = "basic " + base64.b64encode(sent.encode()).decode()
        assert_eq(status, web.get("/subjects", Authorization=header).status, sent)
    assert_eq(401, web.get("/subjects", Authorization="Basic !").status)


ME = pwd.getpwuid(os.getuid()).pw_name
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.write(f"secret {ME}\n")
with Broker(), Web("--tokens", "tokens", token="secret") as web:
    make_topic("t")
    lines_and_arrays()
    foreign_pages()
    endless_body()
    basic(ME)
