"""Extended requests (lib/protocol/thin.h) on the broker's socket, as a gateway passes them on."""
import os
import struct

import files_wire as w

(BASIC, LOOKUP, STATFS, RENAME, TRUNCATE, REOPEN, FLUSH, SEEK_END, LSEEK, POLL, INTERRUPT,
 NOTE) = range(12)
LOST, RESUME, RESEND, REJOIN, REFRESH = range(5)
IS_STREAM, NEEDS_SIZE, IS_TORN, HAS_ENDED = 1, 2, 4, 8
SIZE_IS_HIDDEN, WAS_HELD = 1, 2
CALL_FILLS_PIPE, CALL_OTHER = 2, 4
CLOSE_LAST, CLOSE_DUPLICATE, CLOSE_KILLED = 0, 1, 3
RESPONSE = struct.Struct("<QIIQIBIQI")


class Channel(w.Files):
    """Keeps the extended fields of the last response, and a file position."""

    def __init__(self, data: str, client=1, process=100, user=None) -> None:
        super().__init__(data + "/socket", user, client)
        self.process, self.path, self.state = process, "", b""
        self.flags = self.pos = self.ino = self.traits = self.held = self.frontier = 0
        self.recovery = LOST

    def send(self, *args, thin=BASIC, extra=b"", call=CALL_OTHER, close=CLOSE_LAST, command=b"",
             ancestors=(), hints=0, owner=None, **fields) -> None:
        process = fields.setdefault("process", self.process)
        prefix = struct.pack(f"<BIQBB16sB{len(ancestors)}IIII", 0x80 + thin, process + 1,
                             process if owner is None else owner, call, close, command,
                             len(ancestors), *ancestors, self.flags, hints, len(extra))
        self.socket.sendall(w.framed(prefix + extra + w.request(*args, **fields)[4:]))

    def receive(self) -> w.Response:
        body = self.frame()
        (self.ino, _, _, _, self.traits, self.recovery, self.held, self.frontier,
         length) = RESPONSE.unpack_from(body)
        self.state = body[RESPONSE.size:RESPONSE.size + length] or self.state
        return w.response(body[RESPONSE.size + length:])

    def open(self, path: str, flags=os.O_RDONLY, **fields) -> "Channel":
        self.path, self.flags = path, flags
        self.ask(w.OPEN, path, flags=flags, **fields)
        return self

    def read(self, size=65536, **fields) -> bytes:
        data = self.ask(w.READ, pos=self.pos, size=size, **fields).data
        self.pos += len(data)
        return data

    def write(self, data: bytes, **fields) -> None:
        self.pos += self.ask(w.WRITE, data=data, pos=self.pos, **fields).value

    def move(self, data: str, state=None) -> "Channel":
        """Drops the connection, and continues the file on the broker with that data directory."""
        assert self.recovery in (RESUME, RESEND), (self.path, self.recovery)
        self.close()
        new = Channel(data, process=self.process)
        new.pos = self.pos
        return new.open(self.path, self.flags, thin=REOPEN, pos=self.frontier,
                        extra=self.state if state is None else state)
