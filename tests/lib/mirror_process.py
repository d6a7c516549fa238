"""Runs topicfs-mirror and plays the broker's side of shared/mirror/mirror_message.h."""
import collections
import contextlib
import dataclasses
import os
import socket
import struct
import subprocess
import time

import clients  # noqa: F401 (it makes kafka importable)
from kafka.record.default_records import DefaultRecordBatch
from t import TOPICFS, assert_eq, fail

(START, PULL, DROP, CREDIT, QUERY, SKIP, BATCH, COMPRESSED, STATE, FETCHED, REPLY,
 PULSE) = range(12)
FETCHING, RETRYING, DELETED, RECREATED, DIVERGED, OVERTAKEN, UNUSABLE = range(7)
TOPICS, SETTINGS, OFFSETS, GROUPS, COMMITS, ACLS, REGISTRY, PEER = range(8)
TRANSACTION, HOLE = range(2)
HEAD = struct.Struct("<IHBBIIiiqqq")
NO_ID = bytes(16)
Message = collections.namedtuple(
    "Message", "type kind slot serial number epoch offset end stable_end text data")
Row = collections.namedtuple("Row", "name key text id partition error num",
                             defaults=(b"", b"", b"", NO_ID, 0, 0, (0, 0, 0, 0)))


def encode_rows(rows):
    return b"".join(b"".join(struct.pack("<I", len(w)) + w for w in row[:3]) + row.id +
                    struct.pack("<ii4q", row.partition, row.error, *(*row.num, 0, 0, 0)[:4])
                    for row in rows)


def decode_rows(data):
    rows, pos = [], 0
    while pos < len(data):
        words = []
        for _ in range(3):
            end = pos + 4 + struct.unpack_from("<I", data, pos)[0]
            words.append(data[pos + 4:end])
            pos = end
        topic_id, partition, error, *num = struct.unpack_from("<16sii4q", data, pos)
        rows.append(Row(*words, topic_id, partition, error, tuple(num)))
        pos += 56
    return rows


@dataclasses.dataclass
class Slot:
    serial: int
    position: int
    epoch: int
    state: Message | None = None
    messages: list = dataclasses.field(default_factory=list)

    def records(self):
        """(offset, timestamp, key, value, headers) of each record."""
        found = []
        for m in (m for m in self.messages if m.type != SKIP):
            batch = DefaultRecordBatch(m.data[32:] if m.type == COMPRESSED else m.data)
            assert_eq(m.kind if m.type == COMPRESSED else 0, batch.attributes)
            assert_eq(b"\xff" * 14, m.data[75:89] if m.type == COMPRESSED else m.data[43:57])
            assert m.type == BATCH or batch.validate_crc()
            is_stamped = m.type == COMPRESSED and m.number
            records = [(m.offset + r.offset - batch.base_offset,
                        m.stable_end if is_stamped else r.timestamp, r.key, r.value, r.headers)
                       for r in batch]
            assert_eq(list(range(m.offset, m.end)), [r[0] for r in records])
            found += records
        return found

    def skips(self):
        return [(m.kind, m.offset, m.end) for m in self.messages if m.type == SKIP]


class Client:
    def __init__(self, address, *settings, cluster="", credit=1 << 40):
        self.socket, other = socket.socketpair()
        program = os.path.dirname(os.path.realpath(TOPICFS)) + "/topicfs-mirror"
        self.process = subprocess.Popen(["sh", "-c", 'exec "$0" 1 test 3<&0 </dev/null', program],
                                        stdin=other)
        other.close()
        self.socket.settimeout(30)
        self.input, self.write = self.socket.makefile("rb"), self.socket.sendall
        self.slots, self.replies = {}, {}
        self.serial = self.fetched_cnt = self.cost = 0
        self.pulse = None
        self.send(START, text=cluster.encode(),
                  data="\n".join((f"bootstrap.servers={address}", *settings, "")).encode())
        self.send(CREDIT, end=credit)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()
        assert_eq(0, self.process.wait(10), "the exit status after the socket has closed")

    def send(self, kind_of_message, kind=0, slot=0, number=0, epoch=0, offset=0, end=0, text=b"",
             data=b""):
        self.serial += 1
        self.write(HEAD.pack(len(text) + len(data), len(text), kind_of_message, kind, slot,
                             self.serial, number, epoch, offset, end, 0) + text + data)

    @contextlib.contextmanager
    def together(self):
        """Sends the messages of this block in one write, as a round of the broker does."""
        messages = []
        self.write = messages.append
        yield
        self.write = self.socket.sendall
        self.write(b"".join(messages))

    def receive(self):
        size, text_size, *fields = HEAD.unpack(self.input.read(HEAD.size))
        m = Message(*fields, self.input.read(text_size).decode(), self.input.read(size - text_size))
        self.cost += len(m.data) if m.type in (BATCH, COMPRESSED) else 0
        if m.type == PULSE:
            self.pulse = m.text
        elif m.type == REPLY:
            assert m.serial not in self.replies, "a second reply"
            self.replies[m.serial] = m
        elif m.type == FETCHED:
            self.fetched_cnt += 1
        elif (slot := self.slots[m.slot]).serial != m.serial:
            pass
        elif m.type == STATE:
            slot.state = m
        else:
            assert slot.position == m.offset < m.end, (slot.position, m[:9])
            slot.position, slot.epoch = m.end, m.epoch
            slot.messages.append(m)

    def wait(self, condition, what="", limit_s=30):
        end = time.monotonic() + limit_s
        while not condition():
            if time.monotonic() > end:
                states = [(s.position, s.state) for s in self.slots.values()][-3:]
                fail(f"not within {limit_s} s: {what}; pulse {self.pulse!r}; {states}")
            self.receive()

    def pull(self, name, partition=0, offset=0, epoch=-1, topic_id=NO_ID, slot=0):
        self.send(PULL, slot=slot, number=partition, offset=offset, epoch=epoch, text=name,
                  data=topic_id)
        self.slots[slot] = Slot(self.serial, offset, epoch)
        return self.slots[slot]

    def wait_state(self, slot, condition, text=""):
        self.wait(lambda: slot.state and slot.state.kind == condition and text in slot.state.text,
                  f"condition {condition} {text}")
        return slot.state

    def wait_copied(self, slot, end):
        self.wait(lambda: slot.position >= end and slot.state and slot.state.kind == FETCHING and
                  slot.state.stable_end == end, f"copied up to {end}")

    def ask(self, kind, *rows):
        """Returns the reply."""
        self.send(QUERY, kind=kind, data=encode_rows(rows))
        serial = self.serial
        self.wait(lambda: serial in self.replies, "the reply", 60)
        return self.replies[serial]

    def query(self, kind, *rows):
        """Returns the rows of a reply that must succeed."""
        reply = self.ask(kind, *rows)
        assert_eq(0, reply.number, reply.text)
        return decode_rows(reply.data)


def assert_refused(address, text, *settings, cluster=""):
    """A query, the pulse and a pull all have a reason with the text. Returns the query's."""
    with Client(address, *settings, cluster=cluster) as client:
        slot = client.pull(b"t")
        reply = client.ask(TOPICS)
        assert reply.number < 0 and text in reply.text, reply
        client.wait(lambda: text in (client.pulse or ""), text)
        client.wait_state(slot, RETRYING, text)
        return reply.text
