#!/usr/bin/env python3
# topicfs-mirror against a scripted source without topic IDs: skips, unusable batches, divergence,
# credit, many partitions, the private request, tokens and the schema registry.
import base64
import http.server
import threading

import kafka_source
from clients import short
from kafka_source import Log, Source, batch, marker
from kafka_wire import pack, sized
from mirror_process import *
from t import *

GZIP, IN_TRANSACTION, APPEND_TIME = 1, 0x10, 0x08


def check_skips(source, client):
    whole = batch(30, range(100), codec=GZIP, producer=9, flags=0x40)
    source.logs[b"t"] = Log([
        batch(0, [0, 1], producer=7, flags=IN_TRANSACTION),
        batch(2, [0], producer=8, flags=IN_TRANSACTION), marker(3, 7, False), marker(4, 8, True),
        batch(5, [0], producer=7, flags=IN_TRANSACTION), marker(6, 7, True),
        batch(10, [1, 2, 5], last=7), batch(18, [], last=2), batch(21, [0], time_ms=-1), whole,
        batch(130, [*range(50), *range(60, 99)], codec=GZIP), batch(229, [], last=10),
    ], aborted=[(7, 0)], tail=batch(240, [0])[:70], watermark=250)
    slot = client.pull(b"t")
    client.wait(lambda: slot.state and slot.state.end == 250)
    assert_eq([(TRANSACTION, 0, 2), (TRANSACTION, 3, 5), (TRANSACTION, 6, 7), (HOLE, 7, 11),
               (HOLE, 13, 15), (HOLE, 16, 21), (HOLE, 22, 30), (HOLE, 180, 190), (HOLE, 229, 240)],
              slot.skips())
    for offset, time_ms, _, value, _ in slot.records():
        assert_eq((-1 if offset == 21 else 1000, b"%d " % offset * 50), (time_ms, value))
    packed = [m for m in slot.messages if m.type == COMPRESSED]
    assert_eq([30, 130, 190], [m.offset for m in packed])
    assert packed[0].data.endswith(whole[61:])


def check_unusable(source, client):
    good = batch(1, [0])
    for reason, bad in (("CRC", good[:-1] + b"x"),
                        ("before Kafka 0.11", good[:16] + b"\1" + good[17:]),
                        ("65 MiB", good[:8] + pack("i", 1 << 30) + good[12:]),
                        ("malformed", batch(1, [1, 0, 2])),
                        ("decompressed", batch(1, [0], flags=4))):
        source.logs[b"t"] = Log([batch(0, [0]), bad])
        slot = client.pull(b"t")
        assert "at offset 1 " in client.wait_state(slot, UNUSABLE, reason).text
        assert_eq(1, slot.position)


def check_divergence(source, client):
    def pull(log, offset=10, epoch=3):
        source.logs[b"t"] = log
        return client.pull(b"t", offset=offset, epoch=epoch)

    replaced = [batch(0, range(8), 3), batch(8, range(7), 4)]
    slot = pull(Log([batch(0, range(10), 3)], 3), 0, -1)
    client.wait_copied(slot, 10)
    source.logs[b"t"] = Log(replaced, 4, (3, 8))
    assert_eq((8, 10), (client.wait_state(slot, DIVERGED).end, slot.position))
    # The new leader has never seen epoch 3, and has older records at its offsets.
    client.wait_state(pull(Log([batch(0, range(12), 2)], 4, (2, 12))), DIVERGED)
    # Compaction has removed all of epoch 3.
    client.wait_copied(pull(Log([batch(0, [0], 2), batch(12, [0], 4)], 4, (2, 12))), 13)
    client.wait_copied(pull(Log([batch(0, range(12), 3)], 3, (-1, -1))), 12)
    client.wait_copied(pull(Log([batch(10, [0], 4)], 4, (-1, -1), start=10)), 11)
    # A new leader's high watermark lags.
    client.wait_copied(pull(Log([batch(0, range(10), 3)], 4, watermark=6)), 10)
    # A deposed leader must not decide.
    slot = pull(Log([batch(0, range(5), 2)], 2, (-1, -1)))
    client.wait_state(slot, RETRYING, "stale")
    source.logs[b"t"] = Log([batch(0, range(12), 3)], 3)
    client.wait_copied(slot, 12)
    cnt = source.counts[kafka_source.EPOCHS]
    source.disconnect()
    client.wait_state(slot, RETRYING)
    client.wait_state(slot, FETCHING)
    assert source.counts[kafka_source.EPOCHS] > cnt
    log = source.logs.pop(b"t")
    client.wait_state(slot, DELETED)
    source.logs[b"t"] = log
    client.wait_state(slot, RECREATED)
    slot = pull(Log([batch(20, [0], 3)], 3, start=20))
    assert_eq((20, 10), (client.wait_state(slot, OVERTAKEN).offset, slot.position))


def check_credit(source):
    source.logs[b"t"] = Log([batch(i, [0]) for i in range(10)])
    with Client(source.address, credit=1) as client:
        slot = client.pull(b"t")
        client.wait(lambda: slot.position)
        for _ in range(5):
            client.query(TOPICS)
        assert_eq(1, slot.position)
        client.send(CREDIT, end=1 << 20)
        client.wait_copied(slot, 10)


def check_many(source, client):
    log = Log([batch(0, [0])])
    source.logs = {b"t%d" % i: log for i in range(2000)}
    source.counts.clear()
    with client.together():
        slots = [client.pull(name, offset=1, epoch=0, slot=i) for i, name in enumerate(source.logs)]
    for slot in slots:
        client.wait_state(slot, FETCHING)
    assert source.counts[kafka_source.METADATA] + source.counts[kafka_source.EPOCHS] < 200


def check_peer(source):
    source.versions[kafka_source.PEER] = 0
    rows = [Row(b"a", b"b", b"c", num=(1, 2, 3, 4))]
    with Client(source.address, "request.timeout.ms=1000") as client:
        source.handlers[kafka_source.PEER] = lambda request: pack("h", 0) + request.read()
        reply = client.ask(PEER, *rows)
        assert_eq((1, "mock", rows), (reply.kind, reply.text, decode_rows(reply.data)))
        source.handlers[kafka_source.PEER] = lambda _: pack("h", 31)
        assert_eq(-errno.EACCES, client.ask(PEER).number)
        source.handlers[kafka_source.PEER] = lambda _: pack("h", 0) + encode_rows(rows)[:-1]
        assert "malformed" in client.ask(PEER).text


class Web(http.server.BaseHTTPRequestHandler):
    def respond(self, status, body):
        if self.headers["Authorization"] != "Basic " + base64.b64encode(b"ann:secret").decode():
            status = 401
        self.send_response(status)
        self.send_header("Location", "/base/subjects")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.respond(302 if "moved" in self.path else 200, self.path.encode())

    def do_POST(self):
        form = self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(200 if form == b"grant_type=client_credentials&scope=a%20b" else 400,
                     b'{"access_token":"opaque","expires_in":60}')

    def log_message(self, *_):
        pass


def check_logins(source, url):
    def secret(name, text):
        with open(f"{CASE_DIR}/{name}", "w", encoding="utf-8") as f:
            f.write(text)
        return f"{CASE_DIR}/{name}"

    def bearer(request):
        is_valid = request.read()[4:] == b"n,,\1auth=Bearer opaque\1\1"
        return pack("hh", 0, -1) + sized(b"" if is_valid else b'{"status":"no"}') + pack("q", 0)

    def impostor(request, iterations=4096):
        message = request.read()[4:]
        reply = (b"r=%bx,s=c2FsdA==,i=%d" % (message.split(b"r=", 1)[1], iterations)
                 if message.startswith(b"n,") else b"v=" + base64.b64encode(bytes(32)))
        return pack("hh", 0, -1) + sized(reply) + pack("q", 0)

    login = ("security.protocol=SASL_PLAINTEXT", "sasl.username=ann",
             "sasl.password.file=" + secret("password", "secret\n"))
    oauth = (*login, "sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.scope=a b",
             f"sasl.oauthbearer.token.endpoint.url={url}/token")
    source.handlers[kafka_source.AUTHENTICATE] = bearer
    with Client(source.address, *oauth, f"schema.registry.url={url}/base/",
                "schema.registry.user.info.file=" + secret("info", "ann:secret")) as client:
        client.query(TOPICS)
        assert_eq([(b"/base/subjects", 200), (b"/base/moved", 302)],
                  [(row.text, row.num[0])
                   for row in client.query(REGISTRY, Row(b"/subjects"), Row(b"moved"))])
        secret("info", "ann:wrong")
        assert "schema.registry.user.info.file" in client.ask(REGISTRY, Row(b"subjects")).text
    assert_refused(source.address, "status 401", *oauth, "sasl.username=bob")
    assert_refused(source.address, "rejected the token", *login, "sasl.mechanism=OAUTHBEARER",
                   "sasl.oauthbearer.token.file=" + secret("token", "other"))
    source.handlers[kafka_source.AUTHENTICATE] = impostor
    assert_refused(source.address, "did not prove", *login, "sasl.mechanism=SCRAM-SHA-256")
    source.handlers[kafka_source.AUTHENTICATE] = lambda request: impostor(request, 999999999)
    assert_refused(source.address, "iterations", *login, "sasl.mechanism=SCRAM-SHA-256")
    source.handlers[kafka_source.AUTHENTICATE] = lambda _: (
        pack("h", 58) + short(b"secret is wrong") + sized(b"") + pack("q", 0))
    assert "secret" not in assert_refused(source.address, "login failed", *login)


os.environ["no_proxy"] = "127.0.0.1"
with Source() as mock, http.server.ThreadingHTTPServer(("127.0.0.1", 0), Web) as web:
    threading.Thread(target=web.serve_forever, daemon=True).start()
    with Client(mock.address) as link:
        check_skips(mock, link)
        check_unusable(mock, link)
        check_divergence(mock, link)
        assert_eq(-errno.EOPNOTSUPP, link.ask(PEER).number)
        check_many(mock, link)
    mock.logs = {}
    check_credit(mock)
    check_peer(mock)
    check_logins(mock, f"http://127.0.0.1:{web.server_port}")
    mock.versions[kafka_source.FETCH] = 8
    assert_refused(mock.address, "Kafka 2.1 or later")
try:
    mock = Source("::1")
except OSError:  # This machine has no IPv6.
    sys.exit(0)
with mock, Client(mock.address) as link:
    mock.logs[b"t"] = Log([batch(0, [0])])
    link.wait_copied(link.pull(b"t"), 1)
