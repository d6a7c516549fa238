#!/usr/bin/env python3
# flags: timeout=900 long=java-clients
# Produces batches with random framings and damaged bytes in each codec. Kafka's Java client,
# librdkafka and kafka-python must read the same values from each accepted batch as topicfs does.
# zstd frames are not damaged, because libzstd's versions disagree on malformed ones.
import collections
import random
import zlib

from t import *
from clients import *
from framings import *
from java_apps import JAVA, SOURCE
from kafka_wire import Connection, fetch_body, fetched

import confluent_kafka
import lz4.block
import lz4.frame
import zstandard
from kafka.record.default_records import DefaultRecordBatch

BATCHES = 4000  # of each codec
rng = random.Random(int(os.environ.get("TOPICFS_SEED") or 1))
WORDS = [rng.randbytes(rng.randrange(1, 9)).hex().encode() for _ in range(200)]


def text():
    count = rng.choices([600, 3000, 20000], [30, 3, 1])[0]
    return record(b" ".join(rng.choices(WORDS[:rng.choice([4, 30, 200])], k=count)))


def pieces(data):
    """Some of them may be empty."""
    cuts = sorted(rng.choice([0, len(data), *rng.sample(range(len(data)), 6)])
                  for _ in range(rng.randrange(4)))
    cuts[:1] *= rng.choice([1, 1, 5000]) if len(data) > 100_000 else 1
    return [data[a:b] for a, b in zip([0, *cuts], [*cuts, len(data)], strict=True)]


def make_gzip():
    flags = rng.choice([0, 0, 0, rng.randrange(32)])
    fields = (b"\2\0ab" * bool(flags & 4) + (b"n" * rng.randrange(900) + b"\0") * bool(flags & 8)
              + b"\xff\0" * bool(flags & 16))
    data = text()
    if rng.randrange(2):
        return gzip_member(data, flags, fields)
    z = zlib.compressobj(rng.randrange(10), wbits=rng.choice([15, 25, 31, 31]),
                         strategy=rng.randrange(5))
    return b"".join(z.compress(p) + z.flush(rng.randrange(4)) for p in pieces(data)) + z.flush()


def make_snappy():
    if rng.randrange(3):
        versions = rng.choice([b"\0\0\0\1" * 2] * 6 + [b"\1\0\0\0" * 2, bytes(8), rng.randbytes(8)])
        return snappy_frame(*map(snappy_block, pieces(text())), versions=versions)
    return snappy_block(text())


def make_lz4():
    how = rng.randrange(3)
    if how == 0:
        return lz4.frame.compress(text(), block_size=rng.randrange(4, 8), **{
            name: rng.random() < 0.4
            for name in ("block_linked", "content_checksum", "block_checksum", "store_size")})
    if how == 1:
        return lz4_frame(*(lz4_block(p, LZ4_STORED) if rng.random() < 0.2 else
                           lz4_block(lz4.block.compress(p, store_size=False))
                           for p in pieces(text())), size_id=rng.randrange(4, 8))
    # The last sequences of a block, which may also fill it.
    short_match, tail_len = rng.randrange(4, 24), rng.randrange(18)
    length = rng.choice([5000, 65536 - rng.randrange(50)])
    _, head, tail = run_of(length)
    literals = rng.randrange(20)
    return lz4_frame(
        lz4_block(lz4_sequence(head, length - short_match - literals, rng.choice([0, 1, 1, 1]))
                  + lz4_sequence(b"x" * literals, short_match, rng.choice([0, 1, 8, 20]))
                  + lz4_sequence(tail[:tail_len])),
        *[lz4_block(tail[tail_len:], LZ4_STORED)] * (tail_len < len(tail)))


def make_zstd():
    z = zstandard.ZstdCompressor(rng.choice([-5, 1, 3, 9]), write_checksum=rng.random() < 0.1)
    data = text()
    stream = z.compressobj(rng.choice([-1, len(data)]))
    return b"".join(stream.compress(p) + stream.flush(zstandard.COMPRESSOBJ_FLUSH_BLOCK)
                    for p in pieces(data)) + stream.flush()


def damage(data):
    out = bytearray(data)
    for _ in range(rng.choice([0, 1, 1, 2])):
        near = min(len(out), 24)
        at = rng.choice([rng.randrange(near), -1 - rng.randrange(near), rng.randrange(len(out))])
        out[at] = rng.choice([out[at] ^ 1 << rng.randrange(8)] * 3 + [0, 255])
    return bytes(out) + rng.choice([b""] * 30 + [b"\0", data])


def by_topicfs(name):
    data, found = read(f"{name}/0.batch"), {}
    for each in split(data):
        found |= {r.offset: zlib.crc32(r.value or b"") for r in DefaultRecordBatch(each)}
    return found


def split(data):
    position = 0
    while position < len(data):
        end = position + 12 + struct.unpack_from(">i", data, position + 8)[0]
        yield data[position:end]
        position = end


def fetch_all(name, end):
    batches, offset = [], 0
    while offset < end:
        batches += fetched(via.ask(1, 10, fetch_body(name.encode(), offset, 10)), 10)
        offset = batches[-1].next_offset
    return batches


def by_java(batches):
    with open(f"{CASE_DIR}/batches", "wb") as f:
        f.writelines(b._buffer for b in batches)
    lines = run(*JAVA, "-cp", SOURCE + "/build/kafka-java/*",
                SOURCE + "/tests/mount/kafka/kafka_codecs_java.java", "batches", cwd=CASE_DIR,
                limit_s=300).decode().splitlines()
    return {int(offset): int(rest) if rest.isdigit() else rest
            for offset, rest in (line.split(" ", 1) for line in lines)}


def by_python(batches):
    found = {}
    for each in batches:
        try:
            found |= {r.offset: zlib.crc32(r.value or b"") for r in each}
        except Exception as e:
            found[each.base_offset] = repr(e)
    return found


def by_librdkafka(name, end):
    consumer = confluent_kafka.Consumer({"bootstrap.servers": kafka.address, "group.id": "g",
                                         "enable.auto.commit": False, "fetch.wait.max.ms": 10})
    consumer.assign([confluent_kafka.TopicPartition(name, 0, 0)])
    found, offset = {}, 0
    while offset < end:
        message = consumer.poll(30)
        if message.error():
            found[offset] = message.error().str().split(" at offset")[0]
            consumer.assign([confluent_kafka.TopicPartition(name, 0, offset + 1)])
        else:
            offset = message.offset()
            found[offset] = zlib.crc32(message.value() or b"")
        offset += 1
    consumer.close()
    return found


def check(codec, make):
    """Returns the number of batches for each kind of difference."""
    name, differences = make.__name__, collections.Counter()
    make_topic(name, 1, "compression.type=producer", "segment.ms=9000000000000")
    sent = [data for data in (make() if codec == ZSTD else damage(make()) for _ in range(BATCHES))
            if not via.produce(name.encode(), batch(codec, data), 7)]
    wanted, batches = by_topicfs(name), fetch_all(name, len(sent))
    kept = sum(b._buffer[61:] == sent[b.base_offset] for b in batches)
    print(f"{name}: {len(sent)} of {BATCHES} batches were accepted, and {kept} served as sent")
    assert len(wanted) == len(sent) >= kept > BATCHES // 20
    assert codec == ZSTD or len(sent) > kept
    for client, found in (("Java", by_java(batches)), ("kafka-python", by_python(batches)),
                          ("librdkafka", by_librdkafka(name, len(sent)))):
        for offset in (o for o, crc in wanted.items() if found.get(o) != crc):
            why = found.get(offset) if isinstance(found.get(offset), str) else "another value"
            kind = f"{name}, {client}: " + re.sub(r"\d+", "N", why)[:200]
            differences[kind] += 1
            if differences[kind] <= 3:
                print(f"{kind}: offset {offset}: {sent[offset].hex()[:200]}")
    return differences


with Broker(), Kafka() as kafka:
    via = Connection(kafka.port)
    makers = {GZIP: make_gzip, SNAPPY: make_snappy, LZ4: make_lz4, ZSTD: make_zstd}
    assert_eq({}, dict(sum((check(*each) for each in makers.items()), collections.Counter())))
