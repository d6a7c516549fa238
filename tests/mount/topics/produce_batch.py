#!/usr/bin/env python3
# flags: follower=quick thin
# .batch files accept and return Kafka record batches. Keys, headers, timestamps and binary values
# are preserved. Data read from one topic can be written to another in pieces of any size.
import struct

from t import *

TABLE = []
for byte in range(256):
    for _ in range(8):
        byte = byte >> 1 ^ (0x82f63b78 if byte & 1 else 0)
    TABLE.append(byte)


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc = crc >> 8 ^ TABLE[(crc ^ byte) & 0xff]
    return crc ^ 0xffffffff


def varint(n):
    n, out = (n << 1) ^ (n >> 63), b""
    while n >= 0x80:
        out, n = out + bytes([n & 0x7f | 0x80]), n >> 7
    return out + bytes([n])


def field(data):
    return varint(-1) if data is None else varint(len(data)) + data


def batch(*records, now=None, attributes=0, crc=0, epoch=-1):
    """Builds a batch from records (key, value, [(name, value), ...]), one millisecond apart.
    Producers do not know the leader epoch, and send -1 or 0."""
    now, body = now or int(time.time() * 1000), b""
    for i, (key, value, headers) in enumerate(records):
        record = b"\0" + varint(i) + varint(i) + field(key) + field(value) + varint(len(headers))
        record += b"".join(field(name) + field(what) for name, what in headers)
        body += varint(len(record)) + record
    count = len(records)
    rest = struct.pack(">hiqqqhii", attributes, count - 1, now, now + count - 1, -1, -1, -1,
                       count) + body
    return struct.pack(">qiibI", 0, len(rest) + 9, epoch, 2, crc32c(rest) ^ crc) + rest


def heads(data):
    """Returns (base offset, record count, bytes) for each batch. Batches must be complete."""
    found = []
    while data:
        length = struct.unpack(">i", data[8:12])[0] + 12
        assert len(data) >= length, (len(data), length)
        assert_eq(crc32c(data[21:length]), struct.unpack(">I", data[17:21])[0], "CRC-32C")
        found.append((struct.unpack(">q", data[:8])[0], struct.unpack(">i", data[57:61])[0],
                      length))
        data = data[length:]
    return found


RECORDS = [(b"k\xff", b"line\nfeed", [(b"a", b"\0"), (b"a", None)]), (None, b"", []),
           (b"", None, []), (b"anna", b"x" * 3000, [])]

with Broker():
    make_topic("t")
    now = int(time.time() * 1000)
    with opened(topic("t/0.batch"), os.O_RDWR) as fd:
        os.write(fd, batch(*RECORDS, now=now))
        os.write(fd, batch(*RECORDS[:2]) + batch(RECORDS[3]))
        # Each write gets one acknowledgment, with the offset of its first record.
        answers = [json.loads(line) for line in os.read(fd, 4096).splitlines()]
    assert_eq([0, 4], [a["offset"] for a in answers])
    assert_eq(now, answers[0]["timestamp"])
    got = records("t/0.json")
    assert_eq(7, len(got))
    assert_eq([{"name": "a", "value": "\0"}, {"name": "a", "value": None}], got[0]["headers"])
    assert_eq(("line\nfeed", now), (got[0]["value"], got[0]["timestamp"]))
    assert_eq((None, ""), (got[1]["key"], got[1]["value"]))
    assert_eq(("", None, now + 2), (got[2]["key"], got[2]["value"], got[2]["timestamp"]))

    # A read returns as many whole batches as fit the buffer. A larger record is returned in parts.
    whole = read("t/0.batch")
    assert_eq([(0, 7, len(whole))], heads(whole))
    with opened(topic("t/0@1.batch"), os.O_RDONLY | os.O_NONBLOCK) as fd:
        first = os.read(fd, 3000)
        assert_eq([(1, 2)], [h[:2] for h in heads(first)])
        large = os.read(fd, 1000)
        while len(large) < 3000:
            large += os.read(fd, 4000)
        assert_eq([(3, 1)], [h[:2] for h in heads(large)])
        assert_eq([(4, 3)], [h[:2] for h in heads(os.read(fd, 8000))])
        assert_errno("EAGAIN", os.read, fd, 8000)

    # The data can be written to another topic, in pieces of any size.
    make_topic("u", 3)
    for size in (100, 1500, 100000):
        with opened(topic("u/1.batch"), os.O_WRONLY | os.O_APPEND) as fd:
            for at in range(0, len(whole), size):
                os.write(fd, whole[at:at + size])
    drop = ("topic", "partition", "offset")
    want = [{k: v for k, v in r.items() if k not in drop} for r in got]
    assert_eq(want * 3, [{k: v for k, v in r.items() if k not in drop}
                         for r in records("u/1.json")])
    # In `all`, a record's key selects its partition.
    make_topic("keyed")
    run("""grep -v '"key":null' t/0.json >> keyed/0.json; cat keyed/all.batch >> u/all.batch""")
    make_topic("v", 3)
    append("v/all.json", read("t/0.json"))
    for p in range(3):
        keyed = [[r["value"] for r in name if (r.get("key"), r.get("key_base64")) != (None, None)]
                 for name in (records(f"v/{p}.json"), records(f"u/{p}.json")[21 * (p == 1):])]
        assert_eq(*keyed)

    # An invalid batch is rejected entirely, and the next write starts a new batch.
    configure("t", "message.timestamp.after.max.ms=3600000")
    end = read("t/status")
    good = batch(*RECORDS)
    with opened(topic("t/0.batch"), os.O_WRONLY | os.O_APPEND) as fd:
        for bad, why in ((batch(*RECORDS, crc=1), "CRC-32C"), (good + b"\0" * 70, "length"),
                         (good[:16] + b"\1" + good[17:], "magic 2"),
                         (batch(*RECORDS, attributes=3), "compressed"),
                         (batch(*RECORDS, attributes=0x10), "transaction"),
                         (batch(RECORDS[0], now=1770028200), "in seconds"),
                         (batch(RECORDS[0], now=1770028200000000, epoch=0), "in microseconds"),
                         (batch(RECORDS[0], now=now + 10**10, epoch=1), "after.max.ms")):
            assert_errno("EINVAL", os.write, fd, bad)
            said = run("tail -n 1 ../errors").decode()
            assert why in said, (why, said)
        configure("t", "max.message.bytes=2000")
        assert_errno("EMSGSIZE", os.write, fd, good)
        assert_eq(end, read("t/status"))
        os.write(fd, batch(RECORDS[0]))
        # A batch that was read from a log is treated as a copy, so any timestamp is accepted.
        os.write(fd, batch(RECORDS[0], now=1770028200, epoch=1))
    assert_eq(9, len(records("t/0.json")))

    # An incomplete batch is not stored, and close() fails.
    fd = os.open(topic("t/0.batch"), os.O_WRONLY | os.O_APPEND)
    os.write(fd, good[:-1])
    assert_errno("EINVAL", os.close, fd)
    assert_eq(9, len(records("t/0.json")))
