#!/usr/bin/env python3
# flags: slow waits
# Both gateways report failed logins, TLS errors, rejected connections and expiring certificates to
# errors, metrics and health. The broker limits the lines in errors, and rejects the reports of an
# ordinary user.
import socket
import ssl
import struct

from beside import Beside
from health import await_clear, await_problem, matching
from kafka_wire import Connection
from openmetrics import read_metrics
from t import *
from web import Client

CERTS = CASE_DIR + "/certs"
CA, CERT, KEY = (f"{CERTS}/{name}" for name in ("ca.pem", "gw.pem", "gw.key"))
OPTIONS = "--tls-cert", CERT, "--tls-key", KEY, "--tokens", "tokens", "--max-connections", "1"
ENCODED = CERT.replace(" ", "%20")
NAMES = "kafka", "http"
USER = str(os.geteuid())


def issue(days):
    run(TOPICFS, "cert", "--days", str(days), CERTS, "gw@localhost,127.0.0.1", cwd="/")


def metric(name):
    return read_metrics(MNT)[0].get("topicfs_" + name)


def failures(of):
    return [metric(f'gateway_failures_total{{gateway="{name}",of="{of}"}}') for name in NAMES]


def check_certificates():
    for of in objects:
        await_problem("certificate-expired", f"{of}:{ENCODED}",
                      f"gw@localhost,127.0.0.1 in {CERT} .*topicfs cert")
    assert_eq(0, metric('certificate_expiry_days{of="kafka"}'))
    issue(10)
    await_clear("certificate-expired")
    await_problem("certificate-expiring", f"{objects[0]}:{ENCODED}")
    assert metric('certificate_expiry_days{of="http"}') in (9, 10)
    issue(100)
    await_clear("certificate-expiring")


def check_tls():
    for gateway in kafka, http:
        # A port check is not an error.
        socket.create_connection(("127.0.0.1", gateway.port), 10).close()
        for _ in range(10):
            with (socket.create_connection(("127.0.0.1", gateway.port), 10) as s,
                  contextlib.suppress(ssl.SSLCertVerificationError)):
                ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(s, server_hostname="localhost")
                fail("the client trusts no authority")
    for of in objects:
        await_problem("tls-failing", of)
    assert_errors_line("EPROTO .*Kafka gateway .*TLS handshakes: .* from 127.0.0.1: ")


def check_logins():
    for _ in range(10):
        with contextlib.closing(Connection(kafka.port, ca_file=CA)) as c:
            with contextlib.suppress(OSError, struct.error, AssertionError):
                c.log_in(USER, "wrong")
        with contextlib.closing(Client(http.port, "wrong", CA)) as c:
            assert c.get("topics").status in (401, 429)
    for of in objects:
        await_problem("logins-failing", of)
    assert_errors_line(r"EACCES .*HTTP gateway .*failed logins: \d+, the last from 127.0.0.1: ")


def check_connections():
    clients = [Client(http.port, "secret", CA) for _ in range(2)]
    assert 503 in [c.get("topics").status for c in clients]
    # The gateway closes the second connection.
    with contextlib.suppress(OSError, AssertionError):
        for _ in range(2):
            clients.append(Connection(kafka.port, USER, "secret", CA))
            clients[-1].ask(3, 1, bytes(4))
    for of in objects:
        await_problem("connections-rejected", of)


def framed(body):
    return struct.pack(">i", len(body)) + body


def report(body, uid):
    """Returns the error of the welcome, and the length prefix of the response."""
    os.chdir(DATA)
    os.setuid(uid)
    with socket.socket(socket.AF_UNIX) as s, s.makefile("rb") as f:
        s.connect("socket")
        s.sendall(framed(b"TFSK" + struct.pack(">hb", 1, 2) + bytes(16)) + framed(body))
        welcome = f.read(struct.unpack(">i", f.read(4))[0])
        return -struct.unpack(">h", welcome[:2])[0], f.read(4)


def check_broker():
    forged = struct.pack("<BHI", 0, 1, 1000) + bytes(18)
    forged += struct.pack("<QB", 1, 1)  # an instance that is ending
    with Child(report, forged[:-1], os.geteuid()) as child:
        assert_eq((0, struct.pack(">i", -2)), child.result(), "a truncated report")
    if not os.geteuid():
        os.chmod(DATA, 0o755)
        os.chmod(DATA + "/socket", 0o666)
        with Child(report, forged, 4711) as child:
            assert_eq((errno.EACCES, b""), child.result())
    assert_eq([10, 10], failures("login"))
    assert_eq([10, 10], failures("tls"))
    began = time.monotonic()
    for _ in range(50):
        with Child(report, forged, os.geteuid()) as child:
            assert_eq(0, child.result()[0])
    assert_eq(50010, failures("login")[0])
    lines = errors_lines("Kafka gateway on port 1: ")
    assert len(lines) <= 1 + (time.monotonic() - began) // 10, lines


issue(0)
with open(CASE_DIR + "/tokens", "w") as tokens:
    tokens.write(f"secret {USER}\n")
with Broker() as broker:
    with Beside("kafka", *OPTIONS) as kafka, Beside("http", *OPTIONS) as http:
        objects = [f"brokers/1/{g.name}:{g.port}" for g in (kafka, http)]
        await_problem("certificate-expired")
        broker.restart()
        check_certificates()
        assert not matching("tls-failing")
        check_tls()
        check_logins()
        check_connections()
        check_broker()
    await_clear("tls-failing")
    await_clear("logins-failing")
    await_clear("connections-rejected")
