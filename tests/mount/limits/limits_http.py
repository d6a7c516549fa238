#!/usr/bin/env python3
# flags: slow timeout=180 repeat=limits
# The limits of the HTTP gateway hold on three brokers, and what they admit survives failovers.
import urllib.parse

from limits import *
from thin_wire import Channel, WebSocket
from web import refused

TEXT, PACKED = {"Content-Type": "text/plain"}, {"Content-Encoding": "gzip"}


def publish(rig: Rig, name: str, body: bytes, **headers: str):
    client = rig.keep(rig.web().another())
    client.http.timeout = PATIENCE_S
    return client.ask("POST", f"topics/{name}/messages", body, TEXT | headers, check=False)


def status_of(rig: Rig, head: str) -> int:
    with socket.create_connection(("127.0.0.1", rig.web().port), 60) as s:
        s.sendall(head.encode())
        return int(s.recv(100).split()[1])


@probe("Request body, both before and after decompression", "Records per request")
def too_large(rig):
    rig.create("none")
    assert_eq(413, status_of(rig, "POST /api/v1/topics/none/messages HTTP/1.1\r\n"
                                  f"Host: localhost\r\nContent-Length: {64 * MIB + 1}\r\n\r\n"))
    packed = gzip.compress((b"x" * 1023 + b"\n") * 64 * KIB + b"x", 1)
    refused(413, publish(rig, "none", packed, **PACKED))
    refused(413, publish(rig, "none", b"\n" * (MIB + 1)), "1048576")
    return has_records("none", 0)


@probe("Request body, both before and after decompression", "Records per request", long=True)
def largest(rig):
    """The most records in the largest body, with the longest topic name in each result."""
    name, body = "n" * 249, (b"x" * 63 + b"\n") * MIB
    rig.create(name)
    rig.node = rig.follower(name)
    assert_eq(201, publish(rig, name, body).status)
    assert_eq(201, publish(rig, name, gzip.compress(body, 1), **PACKED).status)
    return lambda node: assert_eq(body * 2, node.read(f"topics/{name}/0"))


@probe("Request line and headers")
def headers(rig):
    def status(size):
        return status_of(rig, "GET /livez HTTP/1.1\r\nHost: localhost\r\nX: ".ljust(size - 4, "x")
                         + "\r\n\r\n")

    assert_eq((200, 431), (status(16 * KIB), status(16 * KIB + 1)))


@probe("Records per response", "Wait for records (timeout)")
def responses(rig):
    def get(query):
        return rig.web().ask("GET", "topics/read/messages?partition=0&" + query, check=False)

    rig.create("read")
    write_all(rig.node.path("topics/read/0"), b"\n" * 10001 + (b"x" * MIB + b"\n") * 9)
    assert_eq(10000, len(get("max_messages=10000").json["messages"]))
    refused(400, get("max_messages=10001"), "10000")
    assert_eq(8, len(get("offset=10001").json["messages"]))
    assert_eq(200, get("timeout=600000").status)
    refused(400, get("timeout=600001"), "600000")
    return has_records("read", 10010)


@probe("Filter")
def filters(rig):
    def get(text):
        return rig.web().get("topics/filtered/messages?filter=" + urllib.parse.quote(text))

    rig.create("filtered")
    rig.node.append("topics/filtered/0", b'{"a":1}\n')
    for most, regex, make in (
            (4096, "4096 bytes", lambda n: '"' + "/" * (n - 2) + '"'),
            (32, "conditions", lambda n: "not " * (n - 31) + " or ".join(["key exists"] * 16)),
            (16, "nested", lambda n: "(" * n + "key exists" + ")" * n),
            (16, "steps", lambda n: "value" + ".a" * n + " exists")):
        assert_eq(200, get(make(most)).status, regex)
        refused(400, get(make(most + 1)), regex)


@probe("Connections")
def connections(rig):
    web = rig.web("--max-connections", "5")
    clients = [rig.keep(web.another()) for _ in range(6)]
    assert_eq([200] * 5 + [503], [c.get("topics").status for c in clients])
    assert_eq(200, rig.keep(web.another()).get("/healthz").status)


@probe("Open files and concurrent calls of a thin client")
def thin_channels(rig):
    with opened(CASE_DIR + "/thin-tokens", os.O_WRONLY | os.O_CREAT) as fd:
        os.write(fd, b"thin %d\n" % os.getuid())
    with WebSocket(rig.web("--tokens", CASE_DIR + "/thin-tokens").port, "thin") as via:
        channels = [Channel(via) for _ in range(4096)]
        assert_errno("EMFILE", Channel, via)
        channels[0].close()
        Channel(via)


@probe("Tokens in --tokens, on either gateway")
def tokens(rig):
    def write(cnt, length):
        with open(path, "w", encoding="utf-8") as f:
            f.write("".join(f"{named('t', i, length)} {i + 1}:1\n" for i in range(cnt)))

    path = CASE_DIR + "/many-tokens"
    for cnt, length in ((1025, 512), (1024, 513)):
        write(cnt, length)
        for name in ("http", "kafka"):
            status, _ = run(TOPICFS, name, "--data", rig.node.data, "--listen", "127.0.0.1:0",
                            "--tokens", path, status=None, cwd="/")
            assert status in (1, 2), status
    write(1024, 512)
    last = named("t", 1023, 512)
    assert_eq(1024, rig.keep(rig.web("--tokens", path).another(last)).get("me").json["uid"])
    rig.keep(ShareClient(rig.gateway(Kafka, rig.node, "--tokens", path).port, "1024", last))


run_probes()
