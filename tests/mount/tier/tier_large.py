#!/usr/bin/env python3
# flags: slow alone timeout=480
"""A compressing Kafka producer fills a topic with 100 partitions on three brokers. Some partitions
get full ranges, and the brokers' memory stays bounded while they upload the backlog."""
import glob
import hashlib

from clients import *
from three import *

STORE = f"{CASE_DIR}/store"
MIB = 1 << 20
FULL, SMALL_CNT, FULL_CNT = range(15), 100, 70000
# The ranges in flight, their copies in the bucket client's requests, and the cache.
GROWTH_MAX_KIB = (192 + 64) * 1024


def values(partition):
    rnd = random.Random(partition)
    # Only the first three partitions have incompressible values, to save disk space.
    random_len = 480 if partition < 3 else 8
    return b"".join(b"%0999x\n" % rnd.getrandbits(8 * random_len)
                    for _ in range(FULL_CNT if partition in FULL else SMALL_CNT))


def memory_kib(node, field):
    with open(f"/proc/{node.pid}/status", encoding="ascii") as f:
        return int(re.search(rf"{field}:\s+(\d+)", f.read())[1])


def is_evicted(node):
    pause(0.2)
    return all(part["upload_lag_bytes"] == "0" and int(part["local_bytes"]) < 8 * MIB
               for part in node.status("big"))


os.mkdir(STORE)
with (Cluster("--set", f"remote.storage.url=file://{STORE}",
              "--set", "log.retention.check.interval.ms=200",
              "--set", "remote.snapshot.interval.ms=200") as cluster,
      Kafka(mount=cluster[1].mnt) as kafka):
    cluster[1].append("cluster/control", b"create big num.partitions=100 replication.factor=2 "
                      b"min.insync.replicas=1 segment.bytes=4194304\n")
    cluster.wait_in_sync("big", 2)
    sums = []
    for number in range(100):
        text = values(number)
        sums.append(hashlib.sha1(text).digest())
        kafka.kcat("-P", "-t", "big", "-p", str(number), "-z", ("zstd", "lz4")[number % 2],
                   "-X", "enable.idempotence=true", stdin=text, limit_s=120)
    before = {node: memory_kib(node, "VmHWM") for node in cluster}
    cluster[1].append("topics/big/config", b"remote.storage.enable=true\nlocal.retention.bytes=0\n")
    cluster.converge("big")
    wait_until(lambda: all(map(is_evicted, cluster)), 180, "uploads and eviction")
    for each in cluster:
        grown = memory_kib(each, "VmHWM") - before[each]
        print(f"broker {each.number} grew by {grown} KiB")
        assert grown < GROWTH_MAX_KIB
    for number in FULL:
        keys = sorted(glob.glob(f"{glob.escape(STORE)}/*/topics/big/*/{number}/*.data.zst"))
        assert 60 * MIB < 1000 * int(os.path.basename(keys[0]).split("-")[1]) < 66 * MIB, keys
    for number in range(100):
        found = cluster[number % 3 + 1].read(f"topics/big/{number}")
        assert_eq(sums[number], hashlib.sha1(found).digest(), f"partition {number}")
    assert_eq(sums[0], hashlib.sha1(kafka.kcat("-C", "-t", "big", "-p", "0", "-e", "-q")).digest())
run(TOPICFS, "verify", f"file://{STORE}", cwd="/", limit_s=120)
