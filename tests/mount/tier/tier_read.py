#!/usr/bin/env python3
# flags: waits
# Every reader gets the same result from a tiered topic as from a local one with the same records.
# A corrupt or missing object is EIO, with its name in `errors`.
import glob
import json
import os
import re

from clients import Kafka
from t import (CASE_DIR, DATA, Broker, allow_log, append, assert_eq, assert_errno,
               assert_errors_line, configure, group, make_group, make_topic, opened, put, read, run,
               topic, wait_until)
from web import Web

STORE = f"{CASE_DIR}/store"
CNT, BASE_MS = 6000, 1770000000000
NAMES = ["0", "0@0..", "0@2500..5999", "0@-4000..", "0@17...json", "all@earliest..",
         "all@-5000...json", "0@2026-02-02T02:40:10Z..2026-02-02T03:10:00Z"]


def fill(name, first, end):
    for start in range(first, end, 500):
        append(f"{name}/0.json", "".join(json.dumps(
            {"key": f"k{n}", "value": f"value {n} " * 20, "timestamp": BASE_MS + 1000 * n}) + "\n"
            for n in range(start, start + 500)).encode())


def is_evicted(below):
    return min(int(os.path.basename(p)[:20]) for p in glob.glob(f"{DATA}/cold-0/*.meta")) >= below


def stored_ranges():
    return sorted(glob.glob(f"{STORE}/*/topics/cold/*/0/*.data.zst"))


def is_contiguous(paths):
    bounds = [os.path.basename(path).split("-")[:2] for path in paths]
    return all(a[1] == b[0] for a, b in zip(bounds, bounds[1:], strict=False))


def consume(name, length):
    make_group(name, "auto.offset.reset=earliest")
    got = b""
    with opened(group(f"{name}/topics/{name}"), os.O_RDONLY) as fd:
        while len(got) < length:
            got += os.read(fd, 50000)
    return got


def compare_gateways():
    with Web() as web, Kafka() as kafka:
        for how in ("-o", "beginning"), ("-o", f"s@{BASE_MS + 1234500}"):
            assert_eq(*(kafka.kcat("-C", "-e", "-t", name, *how, "-f", "%o %T %k %s\n")
                        for name in ("hot", "cold")), str(how))
        hot, cold = (web.get(f"topics/{name}/messages?partition=0&offset=10&max_messages=50")
                     for name in ("hot", "cold"))
        assert_eq((200, hot.body), (cold.status, cold.body.replace(b'"cold"', b'"hot"')))


os.mkdir(STORE)
with Broker("--set", f"remote.storage.url=file://{STORE}",
            "--set", "remote.snapshot.interval.ms=20", "--set", "remote.snapshot.retention.ms=0",
            "--set", "log.retention.check.interval.ms=20") as broker:
    for each in "hot", "cold":
        make_topic(each, 1, "segment.bytes=100000", "retention.ms=-1")
        fill(each, 0, CNT // 2)
    with opened(topic("cold/0"), os.O_RDONLY) as early:
        head = os.read(early, 1000)
        configure("cold", "remote.storage.enable=true", "local.retention.bytes=1")
        wait_until(lambda: is_evicted(CNT // 2 - 500))
        head += b"".join(iter(lambda: os.read(early, 70000), b""))
        assert_eq(read("hot/0"), head, "a reader that was open during the eviction")
    for each in "hot", "cold":
        fill(each, CNT // 2, CNT)
    wait_until(lambda: is_evicted(CNT - 500))
    plain = read("hot/0")

    for file in NAMES:
        assert read(f"hot/{file}"), file
        assert_eq(read(f"hot/{file}"), read(f"cold/{file}").replace(b'"cold"', b'"hot"'), file)
    assert_eq(len(plain), os.stat(topic("cold/0")).st_size)
    with opened(topic("cold/0"), os.O_RDONLY) as f:
        assert_eq(5, os.lseek(f, 5, os.SEEK_DATA))
        assert_eq(plain[77777:77877], os.pread(f, 100, 77777))
    assert_eq(plain, consume("cold", len(plain)))
    compare_gateways()
    make_group("picky", "auto.offset.reset=earliest")
    put("picky/reject", "cold 0 0 unwanted\n")
    assert_eq(plain.splitlines(True)[0], read("picky.dlq/0"))

    wait_until(lambda: is_contiguous(stored_ranges()), what="failed uploads are deleted")
    ranges = stored_ranges()
    printed = run("zstdcat", *ranges)
    assert len(printed) > len(plain) // 2 and plain.startswith(printed)

    with open(ranges[0], "r+b") as out:
        out.seek(100)
        out.write(b"corrupt")
    allow_log("EIO")
    broker.restart()
    assert_errno("EIO", read, "cold/0")
    assert_errors_line(f" EIO .*corrupt object: {re.escape(ranges[0][len(STORE) + 1:])}")
    os.unlink(ranges[0])
    broker.restart()
    assert_errno("EIO", read, "cold/0@0...json")
    assert_errors_line(f" EIO .*missing object: {re.escape(ranges[0][len(STORE) + 1:])}")
    assert_eq(read("hot/0@5900.."), read("cold/0@5900.."))
