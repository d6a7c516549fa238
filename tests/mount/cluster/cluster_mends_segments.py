#!/usr/bin/env python3
# flags: slow timeout=180
# Corrupts one byte each in a segment header, batch metadata, compressed values and their seek
# table. Each of these segments is rewritten from another replica. A reader may get an error during
# the repair, and can then continue.
from three import *

LINES = [b"10.0.%d.%d GET /api/orders/%d HTTP/1.1 200\n" % (n % 7, n % 250, n) for n in range(3000)]

OPTIONS = ("--set", "log.scrub.interval.ms=2000", "--set", "log.cleaner.backoff.ms=50")

with Cluster(*OPTIONS) as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"segment.bytes=16384\ncompression.type=zstd\n")
    cluster.wait_in_sync("t")
    for first in range(0, len(LINES), 20):
        cluster[1].append("topics/t/0", b"".join(LINES[first:first + 20]))
    node = cluster[2]
    where = f"{node.data}/t-0"

    def packed():
        return sorted(f[:20] for f in os.listdir(where) if f.endswith(".data.zst"))
    wait_until(lambda: len(packed()) > 5, 60, "segments are compressed")

    with opened(node.path("topics/t/0"), os.O_RDONLY) as reader:
        got = os.read(reader, 100)

        def read_on():
            global got
            try:
                got += os.read(reader, 1 << 20)
            except OSError as e:
                assert_eq("EIO", errno.errorcode[e.errno])
            return got.endswith(b"the end\n")
        kinds = {".meta": (50, 300), ".data.zst": (30, -9)}
        places = [(suffix, pos) for suffix, at in kinds.items() for pos in at]
        allow_log(r"ERROR t-0: t-0/\d+\.(meta|data\.zst) at \d+: ")
        for base, (suffix, pos) in zip(packed(), places):
            with open(f"{where}/{base}{suffix}", "r+b") as f:
                f.seek(pos, os.SEEK_SET if pos >= 0 else os.SEEK_END)
                byte = f.read(1)
                f.seek(-1, os.SEEK_CUR)
                f.write(bytes([byte[0] ^ 1]))
        cluster[1].append("topics/t/0", b"the end\n")
        wait_until(read_on, 60, "all is read")
    assert_eq(b"".join(LINES) + b"the end\n", got)
    assert_eq(got, node.read("topics/t/0"))
    wait_until(lambda: len(set(re.findall(r"repaired segment (\d+)", node.said()))) == len(places),
               60, "all are mended")
    wait_until(lambda: "damaged" not in node.status("t")[0], 60, "status tells no damage")
run(TOPICFS, "verify", node.data, cwd=CASE_DIR)
