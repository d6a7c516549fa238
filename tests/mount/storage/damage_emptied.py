#!/usr/bin/env python3
# A compacted segment whose files are cut to their header is corrupt, and does not pass for one from
# which compaction has removed every record.
from t import *

SEGMENT = f"{DATA}/t-0/{0:020}"


def is_compacted():
    with open(SEGMENT + ".meta", "rb") as f:
        return f.read(40)[36:] != bytes(4)


allow_log("batch metadata")
broker = Broker("--set", "log.cleaner.backoff.ms=20")
make_topic("t", 1, "cleanup.policy=compact", "segment.bytes=1024", "min.cleanable.dirty.ratio=0")
for n in range(3):
    append(f"t/by-key/{n}", b"x" * 1000 + b"\n")
wait_until(is_compacted)
broker.stop()
run(TOPICFS, "verify", DATA, cwd="/")
os.truncate(SEGMENT + ".meta", 256)
os.truncate(SEGMENT + ".data", 0)
assert b"all batches are missing" in run(TOPICFS, "verify", DATA, status=1, cwd="/")
broker.start()
for name in "0", "0@earliest..latest", "all@earliest..latest.json":
    assert_errno("EIO", read, "t/" + name)
assert_eq(2002, len(read("t/0@1..latest")))
broker.stop()
