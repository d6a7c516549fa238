#!/usr/bin/env python3
# flags: slow
# Many guesses from one address get that address rejected, on both gateways, also with a token file.
# Other addresses can still log in, and the address itself recovers. Clients that repeat one wrong
# token are rejected without their neighbors.
import concurrent.futures
import http.client
import socket
import threading

from t import *
from clients import *
from kafka_wire import Connection, sized
from web import Client, Web

USER = str(os.geteuid())


def ask_http(source, token):
    client = Client(web.port, token)
    client.http = http.client.HTTPConnection("127.0.0.1", web.port, 40, (source, 0))
    answer = client.get("topics")
    client.close()
    assert answer.status != 429 or answer.headers["Retry-After"], answer
    return {200: "ok", 401: "wrong", 429: "limited"}[answer.status]


def ask_kafka(source, token):
    via = Connection.__new__(Connection)
    via.socket = socket.create_connection(("127.0.0.1", kafka.port), 40, (source, 0))
    via.responses = via.socket.makefile("rb")
    via.send(36, 0, sized(f"\0{USER}\0{token}".encode()))
    response = answer_of(via.responses)
    via.close()
    return {b"\0\0": "ok", b"\0\x3a": "wrong"}[response[:2]] if response else "limited"


def check(ask):
    is_over = threading.Event()

    def guess():
        while not is_over.is_set():
            assert ask("127.0.0.2", os.urandom(8).hex()) != "ok"

    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        guessers = [pool.submit(guess) for _ in range(20)]
        try:
            wait_until(lambda: ask("127.0.0.2", "right") == "limited", 30, "the address is limited")
            assert_eq("ok", ask("127.0.0.3", "right"))
        finally:
            is_over.set()
        for guesser in guessers:
            guesser.result()
    wait_until(lambda: ask("127.0.0.2", "right") == "ok", 30, "the address recovers")


def check_neighbors(ask):
    is_limited = threading.Event()

    def repeat():
        while not is_limited.is_set():
            if ask("127.0.0.4", "outdated") == "limited":
                assert_eq("ok", ask("127.0.0.4", "right"))
                is_limited.set()

    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        for done in concurrent.futures.as_completed(pool.submit(repeat) for _ in range(20)):
            is_limited.set()
            done.result()


with open("tokens", "w", encoding="utf-8") as f:
    f.write(f"right {USER}\n")
expect_log("too many failed logins from 127.0.0.2")
allow_log("too many failed logins from 127.0.0.4")
with Broker(), Kafka("--tokens", "tokens") as kafka, Web("--tokens", "tokens") as web:
    check(ask_http)
    check(ask_kafka)
    check_neighbors(ask_http)
    check_neighbors(ask_kafka)
