"""Twin topics with the same records: `kept` stores compressed batches and `plain` expands them."""
import errno
import glob
import os
import random
import time

from clients import batch_builder
from kafka_wire import fetch_body, fetched
from t import assert_eq

BASE_MS = int(time.time()) * 1000 - 3600_000
COUNT = 100  # records in a batch
TWINS = {"kept": "compression.type=producer", "plain": "compression.type=uncompressed"}


def orders(number: int, codec: int, first: int = -1, count: int = COUNT) -> bytes:
    """A batch with keys, headers, tombstones, newlines in values and timestamps out of order."""
    rng = random.Random(number)
    b = batch_builder(2, codec, 0, 7 if first >= 0 else -1, 0, first, 1 << 30)
    for i in range(count):
        value = b"order %d.%d " % (number, i) + b"paid and shipped " * rng.randrange(20)
        b.append(i, BASE_MS + number * 1000 + rng.randrange(1500),
                 b"%d" % (i if i % 40 == 0 else number * COUNT + i),
                 rng.choices([value, value + b"\n.", b"", None], [20, 1, 1, 1])[0],
                 [("trace", b"%d" % i), ("null", None)][:i % 3])
    return bytes(b.build())


def produce(via, batch: bytes) -> bytes:
    for name in TWINS:
        assert_eq(0, via.produce(name.encode(), batch, version=7))
    return batch


def on_disk(data: str, name: str) -> bytes:
    """The concatenated .data files of partition 0."""
    found = b""
    for path in sorted(glob.glob(f"{data}/{name}-0/*.data")):
        with open(path, "rb") as f:
            found += f.read()
    return found


def directory_version(data: str) -> int:
    with open(f"{data}/meta.properties", encoding="utf-8") as f:
        return int(f.readline().split("=")[1])


def consumed(via, name: str, offset: int, version: int = 10) -> list[tuple]:
    """The records from this offset on, as a Kafka consumer sees them."""
    found = []
    while batches := fetched(via.ask(1, version, fetch_body(name.encode(), offset, version)),
                             version):
        assert all(b.validate_crc() for b in batches)
        found += [(r.offset, r.timestamp, r.key, r.value, r.headers)
                  for b in batches for r in b if r.offset >= offset]
        offset = found[-1][0] + 1
    return found


def piece(fd: int, pos: int) -> bytes | None:
    """Returns None at a deleted record."""
    try:
        return os.pread(fd, 300, pos)
    except OSError as e:
        assert_eq(errno.ESTALE, e.errno)
        return None


def views(mount: str, name: str) -> dict:
    def at(delta_ms: int) -> str:
        return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime((BASE_MS + delta_ms) // 1000))

    found = {}
    for view in ("0", "0@150..777", "0@150..777.json", "0@150..777.batch", "0@150..777.jsonl",
                 f"0@{at(3000)}..{at(6000)}", f"0@{at(3000)}..{at(6000)}.json"):
        with open(f"{mount}/topics/{name}/{view}", "rb") as f:
            data = f.read()
            assert data, view
            found[view] = data.replace(b'"topic":"%s"' % name.encode(), b"")
    with open(f"{mount}/topics/{name}/0", "rb") as f:
        found["size"] = size = os.fstat(f.fileno()).st_size
        found["pieces"] = [piece(f.fileno(), pos) for pos in range(size, size // 2, -7919)]
    return found


def assert_same(mount: str) -> None:
    kept, plain = (views(mount, name) for name in TWINS)
    assert_eq([], [view for view in plain if kept[view] != plain[view]], "views that differ")
