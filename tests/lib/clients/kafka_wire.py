"""Hand-written Kafka requests on a connection that stays open, for mount cases."""

import dataclasses
import io
import socket
import ssl
import struct
import time
from collections.abc import Callable

from clients import answer_of, short
from kafka.record.default_records import DefaultRecordBatch, DefaultRecordBatchBuilder
from kafka.record.memory_records import MemoryRecords
from t import assert_eq, wait_until

NOT_AVAILABLE, TIMED_OUT, NOT_LEADER, OUT_OF_ORDER, INVALID_STATE = 15, 7, 6, 45, 48
CONCURRENT = 51


def pack(form: str, *values: int) -> bytes:
    return struct.pack(">" + form, *values)


def array(*elements: bytes) -> bytes:
    return pack("i", len(elements)) + b"".join(elements)


def sized(data: bytes) -> bytes:
    return pack("i", len(data)) + data


def error_at(response: bytes, position: int) -> int:
    return int(struct.unpack_from(">h", response, position)[0])


def batch(
    values: list[bytes],
    producer: int = -1,
    sequence: int = -1,
    is_transactional: bool = False,
    epoch: int = 0,
    codec: int = 0,
) -> bytes:
    builder = DefaultRecordBatchBuilder(
        2, codec, is_transactional, producer, epoch if producer >= 0 else -1, sequence, 1 << 20
    )
    for i, value in enumerate(values):
        builder.append(i, int(time.time() * 1000), None, value, [])
    return bytes(builder.build())


def produce_body(
    topic: bytes, records: bytes, transaction: bytes = b"", partition: int = 0, acks: int = -1
) -> bytes:
    """Version 3. The error is 22 bytes before the end of the response."""
    return (
        (short(transaction) if transaction else pack("h", -1))
        + pack("hi", acks, 30000)
        + array(short(topic) + array(pack("i", partition) + sized(records)))
    )


def fetch_body(topic: bytes, offset: int, version: int = 4, wait_ms: int = 0) -> bytes:
    """Version 4 or 10, for partition 0."""
    head = pack("iiiib", -1, wait_ms, 1, 1 << 20, 0)
    if version == 4:
        return head + array(short(topic) + array(pack("iqi", 0, offset, 1 << 20)))
    partition = pack("iiqqi", 0, -1, offset, -1, 1 << 20)
    return head + pack("ii", 0, -1) + array(short(topic) + array(partition)) + array()


def fetched(response: bytes, version: int = 4) -> list[DefaultRecordBatch]:
    """The batches in the response to fetch_body()."""
    position = 8 if version == 4 else 14
    position += 2 + struct.unpack_from(">h", response, position)[0] + 8
    assert_eq(0, error_at(response, position), "Fetch")
    position += 26 if version == 4 else 34
    batches = []
    while position < len(response):
        end = position + 12 + struct.unpack_from(">i", response, position + 8)[0]
        batches.append(DefaultRecordBatch(response[position:end]))
        position = end
    return batches


class ConnectionClosed(AssertionError):
    pass


class Connection:
    client_id = b"c"

    def __init__(self, port: int, user: str = "", token: str = "", ca_file: str = "",
                 host: str = "127.0.0.1") -> None:
        self.socket = socket.create_connection((host, port), 60)
        if ca_file:
            context = ssl.create_default_context(cafile=ca_file)
            self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.responses = self.socket.makefile("rb")
        if user:
            assert_eq(0, self.log_in(user, token))

    def close(self) -> None:
        self.responses.close()
        self.socket.close()

    def log_in(self, user: str, token: str, acts_as: str = "") -> int:
        self.ask(17, 1, short(b"PLAIN"))
        return error_at(self.ask(36, 0, sized(f"{acts_as}\0{user}\0{token}".encode())), 0)

    def send(self, key: int, version: int, body: bytes) -> None:
        self.socket.sendall(sized(pack("hhi", key, version, 77) + short(self.client_id) + body))

    def receive(self) -> bytes:
        response = answer_of(self.responses)
        if response is None:
            raise ConnectionClosed("the gateway closed the connection")
        return bytes(response)

    def ask(self, key: int, version: int, body: bytes) -> bytes:
        self.send(key, version, body)
        return self.receive()

    def produce(self, topic: bytes, records: bytes, version: int = 3) -> int:
        """Version 3 to 7."""
        response = self.ask(0, version, produce_body(topic, records))
        return error_at(response, -22 if version < 5 else -30)

    def codecs(self, topic: bytes) -> list[int]:
        """Fetches partition 0 from its start. Returns the codec of each record's batch."""
        batches = fetched(self.ask(1, 10, fetch_body(topic, 0, 10)), 10)
        return [b.compression_type for b in batches for _ in b]

    def new_producer_id(self, transaction: bytes = b"") -> int:
        name = short(transaction) if transaction else pack("h", -1)
        error, producer = struct.unpack(">hq", self.ask(22, 0, name + pack("i", 60000))[4:14])
        assert_eq(0, error, "InitProducerId")
        return int(producer)


def compact(text: bytes) -> bytes:
    """A short string of a flexible version."""
    return bytes([len(text) + 1]) + text


class Transactional:
    """A transactional producer. Each method returns the error code; `via` may be replaced. The
    requests have old versions, which lack PRODUCER_FENCED and TRANSACTION_ABORTABLE."""

    end_version = 0  # up to 2

    def __init__(self, via: Connection, name: bytes, timeout_ms: int = 60000) -> None:
        self.via, self.name, self.timeout_ms = via, name, timeout_ms
        self.id = self.epoch = self.offset = -1
        assert_eq(0, self.init(), "InitProducerId")

    def init(self) -> int:
        """Version 3, with the current producer ID and epoch."""
        body = compact(self.name) + pack("iqhb", self.timeout_ms, self.id, self.epoch, 0)
        error, *producer = struct.unpack(">hqh", self.via.ask(22, 3, b"\0" + body)[5:17])
        if not error:
            self.id, self.epoch = producer
        return int(error)

    def who(self) -> bytes:
        return short(self.name) + pack("qh", self.id, self.epoch)

    def begin(self) -> int:
        return error_at(
            self.via.ask(24, 0, self.who() + array(short(b"t") + array(pack("i", 0)))), -2
        )

    def produce(
        self, sequence: int, *values: bytes, topic: bytes = b"t", partition: int = 0, codec: int = 0
    ) -> int:
        """Also sets self.offset."""
        records = batch(list(values), self.id, sequence, True, self.epoch, codec)
        response = self.via.ask(0, 3, produce_body(topic, records, self.name, partition))
        error, self.offset = struct.unpack_from(">hq", response, -22)
        return int(error)

    def add_offsets(self, version: int = 0) -> int:
        """After version 0, the broker closes the connection unless the offsets follow soon."""
        return error_at(self.via.ask(25, version, self.who() + short(b"g")), -2)

    def offsets(self, offset: int, topic: bytes = b"t") -> int:
        """Adds the offset of partition 0 for the group g."""
        who = short(self.name) + short(b"g") + pack("qh", self.id, self.epoch)
        entry = pack("iq", 0, offset) + short(b"")
        return error_at(self.via.ask(28, 0, who + array(short(topic) + array(entry))), -2)

    def send_end(self, commits: bool) -> None:
        self.via.send(26, self.end_version, self.who() + bytes([commits]))

    def ended(self) -> int:
        return error_at(self.via.receive(), 4)

    def commit(self) -> int:
        self.send_end(True)
        return self.ended()

    def abort(self) -> int:
        self.send_end(False)
        return self.ended()

    def commit_v4(self) -> int:
        body = compact(self.name) + pack("qhbb", self.id, self.epoch, 1, 0)
        return error_at(self.via.ask(26, 4, b"\0" + body), 5)


class TransactionalV2(Transactional):
    """The same with the requests of transaction.version 2."""

    def produce(
        self, sequence: int, *values: bytes, topic: bytes = b"t", partition: int = 0, codec: int = 0
    ) -> int:
        """The batch must be shorter than 127 bytes."""
        target = b"\2" + compact(topic) + b"\2" + pack("i", partition)
        records = batch(list(values), self.id, sequence, True, self.epoch, codec)
        body = compact(self.name) + pack("hi", -1, 30000) + target + compact(records)
        return error_at(self.via.ask(0, 12, b"\0" + body + bytes(3)), 1 + len(target))

    def offsets(self, offset: int, topic: bytes = b"t") -> int:
        who = compact(self.name) + compact(b"g") + pack("qhibb", self.id, self.epoch, -1, 1, 0)
        entry = b"\2" + compact(topic) + b"\2" + pack("iqi", 0, offset, -1) + compact(b"")
        return error_at(self.via.ask(28, 5, b"\0" + who + entry + bytes(3)), -5)

    def send_end(self, commits: bool) -> None:
        body = compact(self.name) + pack("qhbb", self.id, self.epoch, commits, 0)
        self.via.send(26, 5, b"\0" + body)

    def ended(self) -> int:
        error, *producer = struct.unpack_from(">hqh", self.via.receive(), 5)
        if producer[0] >= 0:
            self.id, self.epoch = producer
        return int(error)


def settled(request: Callable[[], int]) -> int:
    """Repeats a request until it has a result that a client does not retry."""
    retriable = (NOT_AVAILABLE, TIMED_OUT, NOT_LEADER, CONCURRENT)
    return int(wait_until(lambda: [e for e in [request()] if e not in retriable], 60)[0])


@dataclasses.dataclass
class Fetched:
    """One partition of a Fetch response."""

    error: int
    end: int
    preferred: int
    values: list[bytes]


class Fetcher:
    """Sends Fetch version 11 within a fetch session. `wanted` maps (topic, partition) to the fetch
    offset, and so does the result to a Fetched."""

    def __init__(self, via: Connection, rack: bytes = b"") -> None:
        self.via, self.rack = via, rack
        self.session = self.epoch = self.error = 0

    def send(self, wanted=None, forget=(), wait_ms=0, min_bytes=1, max_bytes=1 << 20) -> None:
        topics = [short(name) + array(pack("iiqqi", number, -1, offset, -1, 1 << 20))
                  for (name, number), offset in (wanted or {}).items()]
        forgotten = [short(name) + array(pack("i", number)) for name, number in forget]
        self.via.send(1, 11, pack("iiiibii", -1, wait_ms, min_bytes, max_bytes, 0, self.session,
                                  self.epoch)
                      + array(*topics) + array(*forgotten) + short(self.rack))

    def receive(self) -> dict[tuple[bytes, int], Fetched]:
        response = io.BytesIO(self.via.receive())

        def take(form: str) -> tuple[int, ...]:
            return struct.unpack(">" + form, response.read(struct.calcsize(">" + form)))

        _, self.error, session, topic_cnt = take("ihii")
        if not self.error:
            self.session, self.epoch = session, self.epoch + 1 if session else self.epoch
        result = {}
        for _ in range(topic_cnt):
            name = response.read(take("h")[0])
            for _ in range(take("i")[0]):
                number, error, end, _, _, _, preferred, size = take("ihqqqiii")
                batches, values = MemoryRecords(response.read(size)), []
                while batches.has_next():
                    values += [record.value for record in batches.next_batch()]
                result[name, number] = Fetched(error, end, preferred, values)
        assert_eq(b"", response.read(), "bytes after the response")
        return result

    def fetch(self, *args, **options) -> dict[tuple[bytes, int], Fetched]:
        self.send(*args, **options)
        return self.receive()
