#!/usr/bin/env python3
# flags: slow
# For a consumer with a backlog, the gateway prepares the next records in advance. They are sent
# only if the next fetch asks for exactly them, and is still allowed to.
from clients import *
from kafka_wire import Connection, Fetcher
from t import *

PARTITIONS, RECORDS, STEP = 3, 2000, 200000
OUT_OF_RANGE = 1


def value(name, partition, offset):
    return b"%s %d %d " % (name, partition, offset) + b"x" * 1000


def fill(name, into="t", partitions=PARTITIONS):
    make_topic(into, partitions)
    for n in range(partitions):
        for first in range(0, RECORDS, 50):
            append(f"{into}/{n}", b"".join(value(name, n, first + i) + b"\n" for i in range(50)))


def used_bytes():
    with open(MNT + "/metrics", encoding="ascii") as f:
        return int(re.search(r"\ntopicfs_kafka_read_ahead_bytes_total (\d+)", f.read())[1])


def step(client, name, offsets):
    """Fetches once, checks the records, and advances the offsets."""
    wanted = {(b"t", n): offset for n, offset in enumerate(offsets)}
    for (_, n), got in client.fetch(wanted, max_bytes=STEP).items():
        assert_eq(0, got.error)
        assert_eq([value(name, n, offsets[n] + i) for i in range(len(got.values))], got.values)
        offsets[n] += len(got.values)


def started(name, epoch=0):
    """Returns a client and its offsets, once the gateway holds records for its next fetch."""
    client, offsets, before = Fetcher(Connection(kafka.port)), [0] * PARTITIONS, used_bytes()
    client.epoch = epoch
    while used_bytes() == before:
        assert max(offsets) < RECORDS, "nothing was read ahead"
        step(client, name, offsets)
    return client, offsets


def largest_response(partitions):
    """Reads the topic `wide` within a session, and returns the most records in one response."""
    client, offsets, most = Fetcher(Connection(kafka.port)), [0] * partitions, 0
    while min(offsets) < RECORDS:
        wanted = {(b"wide", n): offset for n, offset in enumerate(offsets)}
        before = sum(offsets)
        for (_, n), got in client.fetch(wanted, max_bytes=50 << 20).items():
            assert_eq([value(b"wide", n, offsets[n] + i) for i in range(len(got.values))],
                      got.values)
            offsets[n] += len(got.values)
        most = max(most, sum(offsets) - before)
    return most


with Broker(), Kafka() as kafka:
    # A session renders 4 MiB for a waiting client, but takes all that was read ahead.
    fill(b"wide", "wide", 8)
    wait_until(lambda: largest_response(8) > 5000)

    fill(b"plain")
    for session_epoch in (0, -1):
        reader, at = started(b"plain", session_epoch)
        while min(at) < RECORDS:
            step(reader, b"plain", at)

    reader, at = started(b"plain")
    step(reader, b"plain", [offset + 1 for offset in at])

    reader, at = started(b"plain")
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"".join(b"delete-records t %d latest\n" % n for n in range(PARTITIONS)))
    response = reader.fetch({(b"t", n): offset for n, offset in enumerate(at)}, max_bytes=STEP)
    assert_eq({(OUT_OF_RANGE, 0)}, {(got.error, len(got.values)) for got in response.values()})

    os.rmdir(topic("t"))
    fill(b"old")
    reader, at = started(b"old")
    os.rmdir(topic("t"))
    fill(b"new")
    step(reader, b"new", at)

    configure("t", "compression.type=zstd")
    before_kcat = used_bytes()
    lines = kafka.kcat("-C", "-t", "t", "-p", "1", "-eq", "-X", f"fetch.message.max.bytes={STEP}")
    assert_eq([value(b"new", 1, i) for i in range(RECORDS)], lines.splitlines())
    assert used_bytes() > before_kcat
