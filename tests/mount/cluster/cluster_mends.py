#!/usr/bin/env python3
# flags: timeout=180
# Corruption in one broker's closed segment is repaired from another replica before any client reads
# it.
from three import *

LINES = [b"line %d of many lines\n" % n for n in range(400)]

with Cluster("--set", "log.scrub.interval.ms=1000") as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"segment.bytes=4096\nmin.insync.replicas=1\n")
    cluster.wait_in_sync("t")
    for first in range(0, len(LINES), 10):
        cluster[1].append("topics/t/0", b"".join(LINES[first:first + 10]))
    node = cluster[2]
    wait_until(lambda: node.status("t")[0]["end"] == str(len(LINES)), 60, "it has all")
    files = sorted(f for f in os.listdir(f"{node.data}/t-0") if f.endswith(".data"))
    assert len(files) > 2
    path = f"{node.data}/t-0/{files[1]}"
    with open(path, "rb") as f:
        sound = f.read()
    allow_log(r"ERROR t-0: t-0/\d+\.data at \d+: the values do not match their checksum")
    with open(path, "r+b") as f:
        f.seek(len(sound) // 2)
        f.write(b"X" * 300)

    def is_mended():
        with open(path, "rb") as f:
            return f.read() == sound
    wait_until(is_mended, 60, "the file is as it was")
    assert re.search(r"repaired corruption at offset \d+ from broker", node.said())
    wait_until(lambda: "damaged" not in node.status("t")[0], 60, "status tells no damage")
    assert_eq(b"".join(LINES), node.read("topics/t/0"))
