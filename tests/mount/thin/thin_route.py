#!/usr/bin/env python3
# The gateway's route for thin clients: the handshake, WebSocket frames, channels, and the rules
# that apply to every HTTP request.
import struct

import files_wire as w
import thin_wire as ws
from logins import set_logins
from quotas import *
from thin_wire import BINARY, FINAL, Channel, WebSocket, frame, message
from web import *

APPEND = os.O_WRONLY | os.O_APPEND


def assert_rejected(status, regex, web, token=str(ANNA), **more):
    try:
        WebSocket(web.port, token, **more).close()
        fail(f"{more} was accepted")
    except ws.Rejected as e:
        assert e.args[0] == status and re.search(regex, e.args[1]), (more, e)


def check_handshake(web):
    assert_rejected(401, "authentication required", web, None)
    assert_rejected(401, "invalid token", web, "wrong")
    assert_rejected(400, "", web, method="HEAD")
    for status, regex, name, value in (
            (403, "web pages", "Origin", "https://example.com"),
            (403, "web pages", "Origin", "null"),
            (403, "web pages", "Origin", f"http://localhost:{web.port}"),
            (426, ws.PROTOCOL, "Sec-WebSocket-Protocol", "files.v2.topicfs"),
            (426, ws.PROTOCOL, "Sec-WebSocket-Protocol", None),
            (426, "version 13", "Sec-WebSocket-Version", "8"),
            (400, "Key", "Sec-WebSocket-Key", None)):
        assert_rejected(status, regex, web, headers={name: value})
    refused(426, web.get("files", Authorization="Bearer 0"), "a proxy must pass on")
    WebSocket(web.port, "0", headers={"Connection": "keep-alive, upgrade",
                                      "Sec-WebSocket-Protocol": "other, " + ws.PROTOCOL}).close()


def check_frames(web):
    with WebSocket(web.port, "0") as via:
        files = Channel(via)
        body = struct.pack("<BI", ws.DATA, files.id) + w.request(w.LIST, "topics", process=1)
        for byte in (frame(BINARY, body[:3]) + frame(FINAL | ws.PING, b"hello")
                     + frame(0, body[3:]) + frame(FINAL)):
            via.send(bytes([byte]))
        assert b"t" in files.receive().data.split(b"\0")
        files.close()
        files.send(w.MKDIR, "topics/late")
        assert_errno("ENOENT", Channel(via).ask, w.STAT, "topics/late")
        assert b"hello" in via.pongs
    for status, data in (
            (1000, frame(FINAL | ws.BYE)), (1002, frame(FINAL | ws.TEXT, b"\0\1\0\0\0")),
            (1002, b"\x82\x05\0\1\0\0\0"), (1002, frame(0xc2, b"\0\1\0\0\0")),
            (1002, frame(FINAL, b"\0\1\0\0\0")), (1002, frame(ws.PING)),
            (1002, frame(FINAL | ws.PING, bytes(126))), (1002, frame(FINAL | BINARY, b"\0")),
            (1002, message(ws.OPEN, 1) * 2), (1002, message(ws.DATA, 1, b"x")),
            (1002, message(ws.OPEN, 1) + message(9, 1)), (1008, message(ws.LOGIN, 0)),
            (1009, b"\x82" + b"\xff" * 13), (1009, message(ws.LOGIN, 0, bytes(16385)))):
        with WebSocket(web.port, "0") as via:
            via.send(data)
            assert_eq(status, via.await_end(), repr(data[:20]))


def check_channels(web):
    """A channel that waits, and whose socket is full, does not delay another one."""
    lines = b"".join(b"%999d\n" % n for n in range(1000))
    with WebSocket(web.port, str(ANNA)) as via:
        slow, other = Channel(via), Channel(via)
        slow.ask(w.OPEN, "topics/t/0", flags=APPEND)
        set_quotas(f"user={ANNA} producer_byte_rate=1")
        for _ in range(6):
            slow.send(w.WRITE, data=lines)
        wait_until(lambda: throttled("producer_byte_rate"))
        assert_eq(len(lines), slow.receive().value)
        assert_eq(len(lines), other.ask(w.STAT, "topics/t/0").value)
        set_quotas(f"remove user={ANNA} producer_byte_rate")
        assert_eq([len(lines)] * 5, [slow.receive().value for _ in range(5)])
        other.ask(w.OPEN, "topics/t/0")
        assert b"".join(iter(lambda: other.ask(w.READ, size=w.DATA_MAX).data, b"")) == 6 * lines


def check_permissions(web):
    with WebSocket(web.port, str(BOB)) as via:
        files = Channel(via)
        files.ask(w.MKDIR, "topics/bobs", mode=0o755)
        assert_eq(BOB, os.stat(topic("bobs")).st_uid)
        files.ask(w.GET, "topics/empty/0")
        write_to(MNT + "/cluster/acls", b"deny User:%d read topic empty\n" % BOB)
        assert_errno("EACCES", files.ask, w.GET, "topics/empty/0")
        wait_until(lambda: os.path.exists(topic("__topicfs_audit")) and any(
            b'"bobs"' in line and b'"uid":%d' % BOB in line
            for line in read("__topicfs_audit/0").splitlines()))
    with WebSocket(web.port, "0") as via:
        assert_errno("EPERM", Channel(via).ask, w.GET, "cluster/socket")


def check_connection_quota():
    set_quotas(f"user={BOB} connections=1")
    with Web("--tokens", TOKENS) as web, WebSocket(web.port, str(BOB)) as via:
        for _ in range(3):
            Channel(via).ask(w.OPEN, "topics/t/0")
        assert_rejected(429, "connections", web, str(BOB))


def check_without_logins():
    with Web() as web:
        assert_rejected(403, "--users or --tokens", web)
    os.environ["TOPICFS_SANDBOX_TOKEN"] = "secret"
    with Web() as web, WebSocket(web.port, "secret") as via:
        via.log_in("secret")
        Channel(via).ask(w.STAT, "topics")
        for token in None, "secre", "secreT":
            assert_rejected(401, "sandbox", web, token)
    del os.environ["TOPICFS_SANDBOX_TOKEN"]


def check_stops(broker):
    with Web("--tokens", TOKENS) as web:
        via = WebSocket(web.port, "0")
    with via:
        assert_eq(1001, via.await_end())
    with Web("--tokens", TOKENS, "--data", DATA, mount=None) as web:
        with WebSocket(web.port, "0") as via:
            files = Channel(via)
            broker.stop()
            via.send(message(ws.OPEN, 2))
            assert_eq(1001, via.await_end())
            assert_eq(struct.pack(">i", w.GOODBYE), files.exactly(4))
        assert_rejected(503, "broker's socket", web)
        broker.start()


prepare_users()
with Broker() as running:
    set_logins("open")
    make_topic("t")
    make_topic("empty")
    with Web("--tokens", TOKENS) as gateway:
        for check in check_handshake, check_frames, check_channels, check_permissions:
            check(gateway)
    check_connection_quota()
    check_without_logins()
    check_stops(running)
