"""A client of the HTTP gateway's route for thin clients, independent of shared/client/mux.c."""
import base64
import collections
import contextlib
import hashlib
import http.client
import json
import os
import socket
import ssl
import struct

import files_wire

PROTOCOL = "files.v1.topicfs"
GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
FINAL, TEXT, BINARY, BYE, PING, PONG = 0x80, 1, 2, 8, 9, 10
OPEN, DATA, CLOSE, LOGIN = range(4)
DATA_MAX = 256 * 1024


class Rejected(Exception):
    """The handshake has failed. The arguments are the HTTP status and the error message."""


class Ended(Exception):
    """The connection has ended. The argument is the status of the close frame, or None."""


def frame(first: int, payload=b"") -> bytes:
    cnt, mask = len(payload), os.urandom(4)
    length = (bytes([0x80 + cnt]) if cnt < 126 else struct.pack(">BH", 0xfe, cnt) if cnt < 65536
              else struct.pack(">BQ", 0xff, cnt))
    masked = int.from_bytes(payload, "big") ^ int.from_bytes((mask * (cnt // 4 + 1))[:cnt], "big")
    return bytes([first]) + length + mask + masked.to_bytes(cnt, "big")


def message(kind: int, channel: int, data=b"") -> bytes:
    return frame(FINAL | BINARY, struct.pack("<BI", kind, channel) + data)


class WebSocket:
    """It answers pings only while it waits for a frame. A header with the value None is omitted."""

    def __init__(self, port: int, token=None, tls=None, headers=None, method="GET") -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="localhost")
        self.input = self.socket.makefile("rb")
        self.last_id, self.ping_cnt, self.pongs = 0, 0, []
        self.received, self.closed = collections.defaultdict(bytearray), set()
        key = base64.b64encode(os.urandom(16)).decode()
        fields = {"Host": f"localhost:{port}", "Upgrade": "websocket", "Connection": "Upgrade",
                  "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": key,
                  "Sec-WebSocket-Protocol": PROTOCOL,
                  "Authorization": token and "Bearer " + token} | (headers or {})
        lines = "".join(f"{name}: {value}\r\n" for name, value in fields.items() if value)
        self.socket.sendall(f"{method} /api/v1/files HTTP/1.1\r\n{lines}\r\n".encode())
        status = int(self.input.readline().split()[1])
        got = http.client.parse_headers(self.input)
        if status != 101:
            with self:
                has_detail = method != "HEAD" and "json" in got["Content-Type"]
                body = self.input.read(int(got["Content-Length"])) if has_detail else "{}"
                raise Rejected(status, json.loads(body).get("detail", ""))
        accept = base64.b64encode(hashlib.sha1((key + GUID).encode()).digest()).decode()
        assert (accept, PROTOCOL) == (got["Sec-WebSocket-Accept"], got["Sec-WebSocket-Protocol"])

    def send(self, data: bytes) -> None:
        try:
            self.socket.sendall(data)
        except (ConnectionError, ssl.SSLError) as e:
            raise Ended(None) from e

    def exactly(self, cnt: int) -> bytes:
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            if len(data := self.input.read(cnt)) == cnt:
                return data
        raise Ended(None)

    def step(self) -> None:
        """Handles one frame."""
        first, cnt = self.exactly(2)
        if cnt >= 126:
            cnt = int.from_bytes(self.exactly({126: 2, 127: 8}[cnt]), "big")
        payload = self.exactly(cnt)
        if first == FINAL | BYE:
            raise Ended(int.from_bytes(payload, "big"))
        if first == FINAL | PING:
            self.ping_cnt += 1
            self.send(frame(FINAL | PONG, payload))
        elif first == FINAL | PONG:
            self.pongs.append(payload)
        else:
            kind, channel = struct.unpack_from("<BI", payload)
            assert first == FINAL | BINARY and kind in (DATA, CLOSE) and cnt <= 5 + DATA_MAX
            self.received[channel] += payload[5:]
            if kind == CLOSE:
                self.closed.add(channel)

    def await_end(self) -> int | None:
        """Answers pings until the gateway ends the connection. Returns the status."""
        try:
            while True:
                self.step()
        except Ended as e:
            return e.args[0]

    def log_in(self, token: str) -> None:
        self.send(message(LOGIN, 0, b"Bearer " + token.encode()))

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def __enter__(self) -> "WebSocket":
        return self

    def __exit__(self, kind, value, trace) -> None:
        self.close()


class Channel(files_wire.Files):
    def __init__(self, via: WebSocket) -> None:
        via.last_id += 1
        self.via, self.id = via, via.last_id
        via.send(message(OPEN, self.id))
        welcome = self.frame()
        if err := -struct.unpack_from(">h", welcome)[0]:
            raise OSError(err, welcome[4:].decode())

    def exactly(self, cnt: int) -> bytes:
        received = self.via.received[self.id]
        while len(received) < cnt:
            if self.id in self.via.closed:
                raise files_wire.Signal(None)
            self.via.step()
        data = bytes(received[:cnt])
        del received[:cnt]
        return data

    def send(self, *args, process=1, **fields) -> None:
        data = files_wire.request(*args, process=process, **fields)
        for pos in range(0, len(data), DATA_MAX):
            self.via.send(message(DATA, self.id, data[pos:pos + DATA_MAX]))

    def close(self) -> None:
        self.via.send(message(CLOSE, self.id))
