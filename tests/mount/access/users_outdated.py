#!/usr/bin/env python3
# flags: slow waits
# Clients with an outdated SCRAM password, or with ever new invalid OIDC tokens, do not lock out the
# clients at their address that have valid credentials. Guesses for another user are still limited.
import concurrent.futures
import contextlib
import threading

from t import *
from clients import *
from kafka_wire import Connection
from logins import MECHANISMS, scram, write_users
from oidc import Provider, log_in
from web import Client, Web

INSTANCES = 50


def by_scram(user, password):
    """Returns None if the gateway has closed the connection."""
    with contextlib.closing(Connection(kafka.port)) as via:
        try:
            return scram(via, MECHANISMS[0], user, password)
        except AssertionError as e:
            if "closed the connection" not in str(e):
                raise
    return None


def by_bearer(token):
    with contextlib.closing(Connection(kafka.port)) as via:
        result = log_in(via, token)
    return result if result is None else isinstance(result, int)


def by_http(token):
    with contextlib.closing(Client(web.port, token)) as client:
        return {200: True, 401: False, 429: None}[client.get("me").status]


@contextlib.contextmanager
def failing(attempt):
    """Runs the clients, and yields the list of their results once they have used up the limit."""
    is_over, results = threading.Event(), []

    def retry():
        while not is_over.wait(0.05):
            results.append(attempt())

    with concurrent.futures.ThreadPoolExecutor(INSTANCES) as pool:
        clients = [pool.submit(retry) for _ in range(INSTANCES)]
        try:
            wait_until(lambda: len(results) > INSTANCES, 30, "the clients have failed")
            yield results
        finally:
            is_over.set()
        for client in clients:
            client.result()
    assert True not in results


def all_succeed(attempt):
    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        assert_eq([True] * 10, list(pool.map(lambda _: attempt(), range(10))))


def invalid_token():
    return f"{expired[:-12]}{os.urandom(4).hex()}{expired[-4:]}"


if os.geteuid():
    skip("needs root")
expect_log("too many failed logins from 127.0.0.1")
allow_log("rejected a token")
provider = Provider()
options = provider.options()
with Broker(), Kafka(*options) as kafka, Web(*options) as web:
    write_users("app uid=3001 password=the-old-password\nother uid=3002 password=a-long-secret")
    assert by_scram("app", "the-old-password")
    write_users("app password=the-new-password")
    with failing(lambda: by_scram("app", "the-old-password")):
        all_succeed(lambda: by_scram("app", "the-new-password"))
    with failing(lambda: by_scram("other", os.urandom(8).hex())) as guesses:
        wait_until(lambda: None in guesses, 30, "the guesses are rejected")

    valid, expired = provider.token("anna"), provider.token("anna", -5)
    for way in by_bearer, by_http:
        with failing(lambda way=way: way(invalid_token())) as failures:
            wait_until(lambda: None in failures, 30, "the invalid tokens are limited")
            all_succeed(lambda way=way: way(valid))
            all_succeed(lambda: by_scram("app", "the-new-password"))
