"""A scripted Kafka broker for topicfs-mirror. Like old brokers and Redpanda, it has no topic IDs,
no flexible versions and no fetch sessions. Each topic has one partition."""
import collections
import contextlib
import dataclasses
import io
import socket
import struct
import threading

from clients import short
from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.util import calc_crc32c
from kafka_wire import array, pack, sized

FETCH, LIST_OFFSETS, METADATA, HANDSHAKE, VERSIONS, EPOCHS, AUTHENTICATE = 1, 2, 3, 17, 18, 23, 36
PEER = 20054


def batch(base, deltas, epoch=0, codec=0, producer=-1, flags=0, last=None, key=None, time_ms=1000):
    """The value of each record is its offset, repeated."""
    builder = DefaultRecordBatchBuilder(2, codec, False, -1, -1, -1, 1 << 30)
    for delta in deltas:
        builder.append(delta, time_ms, key, b"%d " % (base + delta) * 50, [])
    data = bytearray(builder.build())
    struct.pack_into(">q", data, 0, base)
    struct.pack_into(">i", data, 12, epoch)
    struct.pack_into(">Bi", data, 22, data[22] | flags, deltas[-1] if last is None else last)
    struct.pack_into(">q", data, 43, producer)
    struct.pack_into(">I", data, 17, calc_crc32c(bytes(data[21:])))
    return bytes(data)


def marker(offset, producer, commits):
    return batch(offset, [0], producer=producer, flags=0x30, key=pack("hh", 0, commits))


def end_of(data):
    return struct.unpack_from(">q", data)[0] + struct.unpack_from(">i", data, 23)[0] + 1


@dataclasses.dataclass
class Log:
    batches: list
    epoch: int = 0
    epoch_end: tuple | None = None  # the response to OffsetForLeaderEpoch
    aborted: tuple = ()
    start: int = 0
    tail: bytes = b""  # follows the batches of a response
    watermark: int | None = None

    @property
    def end(self):
        return end_of(self.batches[-1])


class Request(io.BytesIO):
    def take(self, form):
        return struct.unpack(">" + form, self.read(struct.calcsize(">" + form)))

    def text(self):
        return self.read(self.take("h")[0])

    def partitions(self, form):
        """Yields the topic and the fields of each partition."""
        for _ in range(self.take("i")[0]):
            name = self.text()
            for _ in range(self.take("i")[0]):
                yield name, *self.take(form)


class Source:
    def __init__(self, host="127.0.0.1"):
        self.host = host
        self.server = socket.create_server(
            (host, 0), family=socket.AF_INET6 if ":" in host else socket.AF_INET)
        self.port = self.server.getsockname()[1]
        self.address = f"[{host}]:{self.port}" if ":" in host else f"{host}:{self.port}"
        self.logs, self.counts, self.connections = {}, collections.Counter(), []
        self.versions = {FETCH: 10, LIST_OFFSETS: 4, METADATA: 7, HANDSHAKE: 1, EPOCHS: 2,
                         AUTHENTICATE: 1}
        self.handlers = {FETCH: self.fetch, LIST_OFFSETS: self.offsets, METADATA: self.metadata,
                         VERSIONS: self.list_versions, EPOCHS: self.epochs,
                         HANDSHAKE: lambda _: pack("h", 0) + array()}
        self.closed = threading.Event()
        threading.Thread(target=self.accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.closed.set()
        self.server.shutdown(socket.SHUT_RDWR)
        self.server.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                self.connections.append(self.server.accept()[0])
                threading.Thread(target=self.serve, args=self.connections[-1:], daemon=True).start()

    def disconnect(self):
        for connection in self.connections:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def serve(self, connection):
        with contextlib.suppress(OSError), connection, connection.makefile("rb") as f:
            while size := f.read(4):
                request = Request(f.read(struct.unpack(">i", size)[0]))
                key, version, number = request.take("hhi")
                request.text()
                self.counts[key] += 1
                body = pack("h", 35) if key == VERSIONS and version else self.handlers[key](request)
                connection.sendall(sized(pack("i", number) + body))

    def list_versions(self, _):
        return pack("h", 0) + array(*(pack("hhh", key, 0, v) for key, v in self.versions.items()))

    def metadata(self, request):
        cnt, = request.take("i")
        names = [request.text() for _ in range(cnt)] if cnt >= 0 else list(self.logs)
        assert request.read() == b"\0", "the request must not create topics"
        topics = [pack("h", 0) + short(name) + b"\0" +
                  array(pack("hiii", 0, 0, 1, self.logs[name].epoch) + array() * 3)
                  if name in self.logs else pack("h", 3) + short(name) + b"\0" + array()
                  for name in names]
        broker = pack("i", 1) + short(self.host.encode()) + pack("ih", self.port, -1)
        return pack("i", 0) + array(broker) + short(b"mock") + pack("i", 1) + array(*topics)

    def error(self, name, current):
        return 3 if name not in self.logs else 74 if current != self.logs[name].epoch else 0

    def epochs(self, request):
        def one(name, _, current, epoch):
            error = self.error(name, current)
            found = (-1, -1) if error else self.logs[name].epoch_end or (epoch, self.logs[name].end)
            return short(name) + array(pack("hiiq", error, 0, *found))
        return pack("i", 0) + array(*(one(*p) for p in request.partitions("iii")))

    def offsets(self, request):
        def one(name, _, current, which):
            error = self.error(name, current)
            offset = -1 if error else self.logs[name].start if which == -2 else self.logs[name].end
            return short(name) + array(pack("ihqqi", 0, error, -1, offset, 0))
        request.take("ib")
        return pack("i", 0) + array(*(one(*p) for p in request.partitions("iiq")))

    def fetch(self, request):
        _, wait_ms, _, room, isolation, _, _ = request.take("iiiibii")
        assert isolation == 1
        topics, has_records = [], False
        for name, _, current, offset, _, _ in request.partitions("iiqqi"):
            log = self.logs.get(name)
            error = self.error(name, current) or int(not log.start <= offset <= log.end)
            if error:
                topics.append(short(name) + array(pack("ihqqqii", 0, error, -1, -1, -1, -1, 0)))
                continue
            data = b""
            for one in (b for b in log.batches if end_of(b) > offset):
                data += one if room > 0 else b""
                room -= len(one)
            has_records = has_records or bool(data)
            end = log.end if log.watermark is None else log.watermark
            topics.append(short(name) + array(
                pack("ihqqq", 0, 0, end, end, log.start) +
                array(*(pack("qq", *a) for a in log.aborted)) + sized(data + log.tail)))
        if not has_records:
            self.closed.wait(min(wait_ms, 20) / 1000)
        return pack("ihi", 0, 0, 0) + array(*topics)
