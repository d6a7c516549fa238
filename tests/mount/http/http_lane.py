#!/usr/bin/env python3
# flags: slow timeout=120
# Connections that repeat one publish request are served together by one thread. They get the same
# responses and checks as any other request, and can send anything else at any time.
import http.client
import signal
import socket
from concurrent.futures import ThreadPoolExecutor

from logins import set_logins
from quotas import *
from web import Answer, Web, refused

SERIES = 8  # equal requests, after which a connection enters a lane


def request(body, name="t", query="", uid=ANNA, more=""):
    return (f"POST /api/v1/topics/{name}/messages{query} HTTP/1.1\r\nHost: localhost\r\n"
            f"Content-Length: {len(body)}\r\nAuthorization: Bearer {uid}\r\n{more}"
            f"Content-Type: application/json\r\n\r\n{body}").encode()


def message(value, **fields):
    return json.dumps({"value": value, **fields})


class Peer:
    def __init__(self, **options):
        self.socket = socket.create_connection(("127.0.0.1", web.port), 30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file, self.options = self.socket.makefile("rb"), options

    def receive(self):
        status = int(self.file.readline().split()[1])
        headers = http.client.parse_headers(self.file)
        return Answer(status, headers, self.file.read(int(headers["Content-Length"])))

    def post(self, body):
        self.socket.sendall(request(body, **self.options))
        return self.receive()

    def enter_lane(self):
        answers = [self.post(message("warm")) for _ in range(SERIES + 1)]
        assert_eq([201] * len(answers), [answer.status for answer in answers])
        assert_eq(*(sorted(name for name in each.headers if name != "Connection")
                    for each in (answers[0], answers[-1])))
        wait_until(self.is_in_lane)
        return self

    def is_in_lane(self):
        """Whether the gateway's end of the connection is in an epoll set."""
        with open("/proc/net/tcp") as table:
            ends = f"0100007F:{web.port:04X} 0100007F:{self.socket.getsockname()[1]:04X}"
            inode = next(int(line.split()[9]) for line in table if ends in line)
        for info in os.scandir(f"/proc/{web.process.pid}/fdinfo"):
            with contextlib.suppress(OSError):
                if re.search(rf"^tfd:.* ino:{inode:x} ", text_of(info.path), re.MULTILINE):
                    return True
        return False

    def __enter__(self):
        return self

    def __exit__(self, *why):
        self.file.close()
        self.socket.close()


def assert_stored(value, answer):
    assert_eq(201, answer.status, f"{answer!r}")
    partition, offset = answer.json["partition"], answer.json["offset"]
    assert_eq(value.encode() + b"\n", read(f"t/{partition}@{offset}..{offset + 1}"))


def check_concurrent_producers():
    def produce(number):
        with Peer(query="?sync=true") as peer:
            peer.enter_lane()
            values = [f"{number}." + "v" * i for i in range(10 + 8 * number)]
            return [(value, peer.post(message(value, **{"key": value} if i % 3 else {})))
                    for i, value in enumerate(values)]

    with ThreadPoolExecutor(12) as pool:
        results = [each for some in pool.map(produce, range(12)) for each in some]
    for value, answer in results:
        assert_stored(value, answer)
    assert_eq(len(results) + 12 * (SERIES + 1), len(read("t/all").splitlines()))


def check_other_requests(peer):
    for byte in request(message("slow")):
        peer.socket.sendall(bytes([byte]))
    assert_stored("slow", peer.receive())
    assert peer.is_in_lane()
    refused(400, peer.post("{"), "")
    refused(400, peer.enter_lane().post(""), "")
    assert_stored("x" * 20000, peer.enter_lane().post(message("x" * 20000)))
    many = json.dumps([{"value": ""}] * 500)
    assert_eq(500, len(peer.enter_lane().post(many).json["results"]))
    peer.enter_lane().socket.sendall(request(message("a"), uid="wrong"))
    refused(401, peer.receive())
    peer.enter_lane().socket.sendall(request(message("a"), more="Origin: http://other\r\n"))
    refused(403, peer.receive())
    values = [f"pipelined {i}" for i in range(200)]
    peer.enter_lane().socket.sendall(b"".join(request(message(value)) for value in values))
    for value in values:
        assert_stored(value, peer.receive())
    peer.enter_lane().socket.sendall(request(message("last")))
    peer.socket.shutdown(socket.SHUT_WR)
    assert_stored("last", peer.receive())
    assert_eq(b"", peer.file.read())


def check_early_entry():
    """With another producer on the topic, the second request is enough."""
    with Peer() as peer:
        for value in "first", "second":
            assert_stored(value, peer.post(message(value)))
        wait_until(peer.is_in_lane)


def check_request_inside_body():
    """libmicrohttpd has read the last head, so the lane must not take its body for a request."""
    inner = request(message("smuggled")).decode()
    outer = request(inner)
    with Peer() as peer:
        for _ in range(SERIES - 1):
            peer.post(message("first"))
        peer.socket.sendall(request(message("second")) + outer[:-len(inner)])
        assert_stored("second", peer.receive())
        peer.socket.sendall(inner.encode())
        refused(400, peer.receive())
    assert b"smuggled" not in read("t/all")


def check_stalled_lane(broker):
    """A request for something else does not wait for the lane's append."""
    with Peer() as waiting, Peer() as idle:
        waiting.enter_lane()
        idle.enter_lane()
        os.kill(broker.pid, signal.SIGSTOP)
        try:
            waiting.socket.sendall(request(message("stalled")))
            wait_until(lambda: not idle.is_in_lane())
            idle.socket.sendall(b"GET /api/v1/openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert_eq(200, idle.receive().status)
        finally:
            os.kill(broker.pid, signal.SIGCONT)
        assert_stored("stalled", waiting.receive())


def check_changes(peer):
    write_to(topic("t/config"), b"max.message.bytes=2000\n")
    refused(413, peer.post(message("x" * 3000)))
    assert peer.is_in_lane()
    os.rmdir(topic("t"))
    refused(404, peer.post(message("gone")))
    make_topic("t")
    assert_stored("new", peer.post(message("new")))
    run(TOPICFS, "reload", MNT, cwd="/")
    assert_stored("reloaded", peer.post(message("reloaded")))
    os.chmod(topic("t"), 0o755)
    refused(403, peer.post(message("denied")))
    os.chmod(topic("t"), 0o777)
    set_quotas(f"user={ANNA} connections=5")
    wait_until(lambda: peer.post(message("counted")).status == 201 and not peer.is_in_lane() and
               usage(ANNA)["connections"]["used"] == 1)
    set_quotas(f"remove user={ANNA}")
    wait_until(lambda: peer.post(message("free")).status == 201 and peer.is_in_lane())
    with open(TOKENS, "w") as tokens:
        tokens.write("0 0:0\n")
    wait_until(lambda: "reloaded" in text_of(LOG))
    refused(401, peer.post(message("revoked")))


prepare_users()
with Broker() as broker, Web("--tokens", TOKENS) as web:
    set_logins("open")
    make_topic("t", 3)
    check_concurrent_producers()
    with Peer() as other, Peer() as rider:
        other.enter_lane()
        check_early_entry()
        check_other_requests(rider.enter_lane())
        check_other_requests(other)
    check_request_inside_body()
    check_stalled_lane(broker)
    with Peer() as peer:
        check_changes(peer.enter_lane())
    with Peer(uid=0) as peer:
        peer.enter_lane()
        web.stop()
        assert_eq(b"", peer.file.read())
