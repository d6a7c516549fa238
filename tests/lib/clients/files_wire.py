"""A client of the socket's file service (protocol/files.h), independent of the gateways' client."""
import os
import socket
import struct
from typing import NamedTuple

(OPEN, GET, PUT, LIST, STAT, ACCESS, MKDIR, RMDIR, UNLINK, CHMOD, CHOWN, READ, WRITE, FSYNC, FSTAT,
 WAIT, CLOSE) = range(17)
GOODBYE, HANG_UP = -1, -2
CURRENT = (1 << 64) - 1
DATA_MAX = 1 << 20


class Response(NamedTuple):
    value: int
    mode: int
    uid: int
    gid: int
    data: bytes


class Signal(Exception):
    """The broker sent GOODBYE or HANG_UP, or closed the connection (None)."""


def framed(body: bytes) -> bytes:
    return struct.pack(">i", len(body)) + body


def request(op, path="", data=b"", flags=0, mode=0, uid=-1, gid=-1, pos=CURRENT, size=0,
            process=0, name=b"wire") -> bytes:
    text = path.encode()
    return framed(struct.pack("<BI16sIIiiQIH", op, process, name, flags, mode, uid, gid, pos,
                              size, len(text)) + text + data)


def response(body: bytes) -> Response:
    err, value, mode, uid, gid, length = struct.unpack_from("<iQIIIH", body)
    if err:
        raise OSError(-err, body[26:26 + length].decode())
    return Response(value, mode, uid, gid, body[26 + length:])


class Files:
    """One connection. `user` is (uid, gid, groups), which the hello then names. With a
    `client` ID, it uses the service for thin clients."""

    def __init__(self, path: str, user=None, client=0) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(20)
        # The path may be too long for a socket address.
        fd = os.open(path, os.O_PATH)
        try:
            self.socket.connect(f"/proc/self/fd/{fd}")
        finally:
            os.close(fd)
        named = b"\0"
        if user:
            uid, gid, groups = user
            named = struct.pack(f">BIII{len(groups)}I", 1, uid, gid, len(groups), *groups)
        service = struct.pack(">bqq", 3, 0, client) if client else struct.pack(">bq", 1, 0)
        self.socket.sendall(framed(struct.pack(">4sh", b"TFSK", 1) + service + named + bytes(7)))
        welcome = self.frame()
        if err := -struct.unpack_from(">h", welcome)[0]:
            self.socket.close()
            raise OSError(err, welcome[4:].decode())

    def exactly(self, cnt: int) -> bytes:
        got = b""
        while len(got) < cnt:
            more = self.socket.recv(cnt - len(got))
            if not more:
                raise Signal(None)
            got += more
        return got

    def frame(self) -> bytes:
        length = struct.unpack(">i", self.exactly(4))[0]
        if length < 0:
            raise Signal(length)
        return self.exactly(length)

    def send(self, *args, **fields) -> None:
        self.socket.sendall(request(*args, **fields))

    def receive(self) -> Response:
        """Raises OSError, with the broker's message, if the request has failed."""
        return response(self.frame())

    def ask(self, *args, **fields) -> Response:
        self.send(*args, **fields)
        return self.receive()

    def close(self) -> None:
        self.socket.close()

    def __enter__(self) -> "Files":
        return self

    def __exit__(self, kind, value, trace) -> None:
        self.close()
