#!/usr/bin/env python3
# flags: follower thin
# A gateway without logins serves only its own user and root, unless it has --anonymous.
import contextlib
import http.client
import os
import signal
import socket

from clients import Kafka, answer_of
from quotas import as_user
from t import (CASE_DIR, LOG, TOPICFS, Broker, append, assert_eq, is_stopped, run, skip, topic,
               wait_until)
from web import Web

STRANGER = 1001
RECORDS = "/api/v1/topics/private/messages"
AS_STRANGER = f"setpriv --reuid {STRANGER} --regid {STRANGER} --clear-groups"
API_VERSIONS = bytes.fromhex("0000000a 0012 0000 0000004d 0000")


def get(host: str, port: int, path: str) -> tuple[int, bytes]:
    with contextlib.closing(http.client.HTTPConnection(host, port, timeout=20)) as via:
        via.request("GET", path)
        response = via.getresponse()
        return response.status, response.read()


def is_served_by_kafka(port: int) -> bool:
    with socket.create_connection(("127.0.0.1", port), timeout=20) as via:
        via.sendall(API_VERSIONS)
        return answer_of(via.makefile("rb")) is not None


def check_http(host: str, listen: str) -> None:
    with Web(listen=listen) as web:
        assert b"confidential" in get(host, web.port, RECORDS)[1]
        for path in RECORDS, "/metrics", "/subjects":
            status, body = as_user(STRANGER, get, host, web.port, path)
            assert status == 403 and b"--anonymous" in body, (path, status, body)
        assert_eq(200, as_user(STRANGER, get, host, web.port, "/livez")[0])


def has_ipv6() -> bool:
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False


def status_in_sandbox(*options: str, prefix: str = "") -> bytes:
    command = f"{prefix} curl -s --noproxy '*' -o /dev/null -w %{{http_code}} $TOPICFS_URL/subjects"
    return run(TOPICFS, "sandbox", "--no-mount", *options, "--", "sh", "-c", command, cwd="/")


if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
with Broker():
    os.mkdir(topic("private"), 0o700)
    append("private/0", b"confidential\n")
    check_http("127.0.0.1", "127.0.0.1:0")
    if has_ipv6():
        check_http("::1", "[::1]:0")
    with Kafka() as kafka:
        # A probe that is gone before the gateway looks at it is no rejected client.
        kafka.process.send_signal(signal.SIGSTOP)
        wait_until(lambda: is_stopped(kafka.process.pid))
        socket.create_connection(("127.0.0.1", kafka.port), timeout=20).close()
        kafka.process.send_signal(signal.SIGCONT)
        assert is_served_by_kafka(kafka.port)
        with open(LOG, "rb") as log:
            assert b"has closed its socket" not in log.read()
        assert not as_user(STRANGER, is_served_by_kafka, kafka.port)
    with Web("--anonymous") as opened, Kafka("--anonymous") as kafka:
        assert b"confidential" in as_user(STRANGER, get, "127.0.0.1", opened.port, RECORDS)[1]
        assert as_user(STRANGER, is_served_by_kafka, kafka.port)
assert_eq(b"403", status_in_sandbox(prefix=AS_STRANGER))
assert_eq(b"200", status_in_sandbox("--anonymous", prefix=AS_STRANGER))
