#!/usr/bin/env python3
"""Compaction removes every record of a leader epoch. A Kafka consumer that has read them must not
take that for a truncation, whether or not the topic is tiered."""
import socket
import struct

from sites import *

STORE = f"{CASE_DIR}/store"
TOPICS = {"plain": "false", "tiered": "true"}


def put(name, cnt):
    for i in range(cnt):
        site.any.append(f"topics/{name}/0.json", b'{"key":"k","value":"%0300d"}\n' % i)


def wait_compacted(name):
    wait_until(lambda: site.records(name)[0]["offset"] > 3, 30, "the old epoch is compacted")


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
          "--set", "log.cleaner.backoff.ms=20") as site:
    for name, is_tiered in TOPICS.items():
        site.create(name, 1, "cleanup.policy=compact", "segment.bytes=1024",
                    "min.cleanable.dirty.ratio=0", f"remote.storage.enable={is_tiered}",
                    "remote.upload.interval.ms=20")
        put(name, 3)
    old = int(site.any.status("plain")[0]["epoch"])
    site.any.restart()
    assert int(site.any.status("plain")[0]["epoch"]) > old
    for name in TOPICS:
        put(name, 20)
        wait_compacted(name)
        assert 3 <= epoch_end(name, old) <= site.records(name)[-1]["offset"], name
