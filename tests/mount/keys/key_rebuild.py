#!/usr/bin/env python3
# Reads by key wait for an index that is new, missing or corrupt, and then return every record.
import json
import pathlib

from t import *

RECORDS, KEYS = 200000, 1000


def index_files():
    return sorted(pathlib.Path(DATA, "t-0").glob("*.keyindex"))


def metric(name):
    lines = pathlib.Path(MNT, "metrics").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines
                if line.startswith("topicfs_key_index_" + name))


def check_reads():
    for key in 0, 7, KEYS - 1:
        assert_eq([str(n) for n in range(key, RECORDS, KEYS)],
                  pathlib.Path(topic(f"t/keys/{key}/all")).read_text().split())
    assert not os.path.exists(topic("t/keys/absent/value"))
    wait_until(lambda: metric("building") == 0 and index_files())
    assert metric("memory_bytes") > 0


allow_log("the key index from offset 0 does not match its log")
with Broker():
    make_topic("t", 1, "segment.bytes=4000000")
    for first in range(0, RECORDS, KEYS):
        append("t/0.json", "".join(json.dumps({"key": str(key), "value": str(first + key)}) + "\n"
                                   for key in range(KEYS)).encode())
    assert not index_files()
    append("t/config", b"key.index=true\n")
    check_reads()

assert "key index" not in str(run(TOPICFS, "verify", DATA, cwd="/"))
closed, *others = index_files()
contents = closed.read_bytes()
closed.write_bytes(contents[:4096] + contents[:4095:-1])
for path in others:
    path.unlink()
assert "the key index from offset 0 is corrupt" in str(run(TOPICFS, "verify", DATA, cwd="/"))

with Broker():
    check_reads()
    assert_eq(1, metric("discards"))
    append("t/config", b"key.index=false\n")
    wait_until(lambda: not index_files())
