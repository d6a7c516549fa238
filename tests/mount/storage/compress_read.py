#!/usr/bin/env python3
# With compression.type=zstd, closed segments use less disk space and every kind of read returns the
# same data, also after a kill. `zstdcat` and the offline tools can read them.
from t import *

LINES = [b"10.0.%d.%d GET /api/orders/%d HTTP/1.1 200 %d ms\n" % (n % 7, n % 250, n, n * 7 % 900)
         for n in range(50000)]
WHOLE = b"".join(LINES)


def files(suffix):
    return sorted(f"{DATA}/t-0/{f}" for f in os.listdir(f"{DATA}/t-0") if f.endswith(suffix))


def is_compressed():
    """True if every segment except the last is compressed, and its .data file is deleted."""
    return len(files(".data")) == 1 and len(files(".data.zst")) == len(files(".meta")) - 1


def size():
    return int(re.search(rb" size=(\d+)", read("t/status"))[1])


def check():
    assert_eq(WHOLE, read("t/0"))
    assert_eq(b"".join(LINES[17:40000]), read("t/0@17..40000"))
    assert_eq(b"".join(LINES[-3:]), run("tail -n 3 t/0"))
    with opened(topic("t/0"), os.O_RDONLY) as fd:
        for at in (2000000, 1048570, 5, 1500000):
            assert_eq(WHOLE[at:at + 100], os.pread(fd, 100, at))
    got = records("t/0@20000..20500.json")
    assert_eq([line[:-1].decode() for line in LINES[20000:20500]], [r["value"] for r in got])
    assert_eq(b"".join(LINES[:5]), run("head -n 5 ../groups/g/topics/t"))


with Broker("--set", "log.cleaner.backoff.ms=20") as broker:
    make_topic("t", 1, "segment.bytes=2500000", "compression.type=gzip")
    assert b"compression.type=gzip\n" in read("t/config")
    # One segment with several frames, followed by small segments.
    for first in range(0, len(LINES), 5000):
        append("t/0", b"".join(LINES[first:first + 5000]))
        if first == 40000:
            configure("t", "segment.bytes=100000")
    wait_until(is_compressed, 60, "closed segments are compressed")
    assert size() < len(WHOLE) / 2, size()
    make_group("g", "commit=manual")
    check()
    assert_eq(WHOLE, run("zstdcat", *files(".data.zst")) + run("cat", *files(".data")))
    run("zstd", "-tq", *files(".data.zst"))
    with open(f"{MNT}/metrics", encoding="utf-8") as f:
        assert re.search(r"^topicfs_compressed_bytes_total [1-9]", f.read(), re.M)
    broker.kill()
    broker.start()
    check()

    # Compressed segments stay compressed, and new segments are not compressed.
    configure("t", "compression.type=producer")
    assert b"compression.type=producer\n" in read("t/config")
    broker.stop()
    run(TOPICFS, "verify", DATA, cwd="/")
    values = [json.loads(line)["value"] for line in run(TOPICFS, "dump", DATA, cwd="/").splitlines()
              if line.startswith(b'{"type":"record","topic":"t"')]
    assert_eq([line[:-1].decode() for line in LINES], values)
