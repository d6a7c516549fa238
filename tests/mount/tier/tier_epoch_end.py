#!/usr/bin/env python3
"""Compaction removes every record of a leader epoch. A Kafka consumer that has read them must not
take that for a truncation, whether the topic is local, tiered, or only in the object store."""
import glob
import random
import socket
import struct

from sites import *

STORE = f"{CASE_DIR}/store"
RANDOM = random.Random(1)
TOPICS = {"plain": "false", "tiered": "true"}


def put(name, cnt):
    for _ in range(cnt):
        value = RANDOM.randbytes(4000).hex().encode()  # does not compress away in the store
        site.any.append(f"topics/{name}/0.json", b'{"key":"k","value":"%s"}\n' % value)


def wait_compacted(name):
    wait_until(lambda: site.records(name)[0]["offset"] > 3, 30, "the old epoch is compacted")


def put_until_replaced():
    """An upload replaces the store's ranges if they are twice as large as the compacted log."""
    if len(site.records("tiered")) <= 2:
        put("tiered", 1)
    paths = glob.glob(f"{glob.escape(STORE)}/*/topics/tiered/*/0/{0:020}-*.data.zst")
    return any(int(os.path.basename(path).split("-")[1]) > 3 for path in paths)


def local_start(name):
    paths = glob.glob(f"{glob.escape(site.any.data)}/{name}-0/*.meta")
    return min((int(os.path.basename(path)[:20]) for path in paths), default=-1)


def epoch_end(name, epoch):
    """Sends OffsetForLeaderEpoch version 2."""
    request = struct.pack(f">hhih ih{len(name)}s iiii", 23, 2, 1, -1, 1, len(name), name.encode(),
                          1, 0, -1, epoch)
    with socket.create_connection(("127.0.0.1", site.ports[1]), 20) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        with connection.makefile("rb") as f:
            response = f.read(struct.unpack(">i", f.read(4))[0])
    error, _, _, end = struct.unpack(">hiiq", response[-18:])
    assert_eq(0, error)
    return end


os.mkdir(STORE)
with Site("a", 1, "--set", f"remote.storage.url=file://{STORE}",
          "--set", "log.cleaner.backoff.ms=20",
          "--set", "log.retention.check.interval.ms=20") as site:
    for name, is_tiered in TOPICS.items():
        site.create(name, 1, "cleanup.policy=compact", "segment.bytes=1024",
                    "min.cleanable.dirty.ratio=0", f"remote.storage.enable={is_tiered}",
                    "remote.upload.interval.ms=20")
        put(name, 3)
    old = int(site.any.status("plain")[0]["epoch"])
    site.any.restart()
    site.wait_gateways()
    assert int(site.any.status("plain")[0]["epoch"]) > old
    for name in TOPICS:
        put(name, 20)
        wait_compacted(name)
        assert 3 <= epoch_end(name, old) <= site.records(name)[-1]["offset"], name

    wait_until(put_until_replaced, 30, "the store has the compacted log")
    end = site.ends("tiered")[0]
    site.any.append("topics/tiered/config", b"cleanup.policy=delete\nlocal.retention.bytes=0\n")
    put("tiered", 10)
    wait_until(lambda: local_start("tiered") > end, 30, "the compacted records are evicted")
    first = site.records("tiered")[0]["offset"]
    assert first > 3
    assert 3 <= epoch_end("tiered", old) <= first, (epoch_end("tiered", old), first)
