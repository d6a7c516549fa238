#!/usr/bin/env python3
# flags: timeout=180 thin
# A compacted topic is a table. The newest record of each key is retained, and deleted keys are
# removed, even if no more records are written. A record without a key is rejected.
from t import *

KEYS = [f"user-{i}" for i in range(40)]


def write(name, values):
    """Appends the values with a single write."""
    lines = [json.dumps({"key": key, "value": value}) for key, value in values.items()]
    append(f"{name}/all.json", ("\n".join(lines) + "\n").encode())


def table(name):
    return {r["key"]: r["value"] for r in records(f"{name}/all.json")}


def metrics():
    with open(f"{MNT}/metrics", encoding="utf-8") as f:
        return f.read()


def count(name):
    return len(read(f"{name}/all.json").splitlines())


with Broker("--set", "log.cleaner.backoff.ms=20") as broker:
    make_topic("t", 2, "cleanup.policy=compact", "segment.bytes=4096", "segment.ms=300",
               "delete.retention.ms=100")
    for name, what in (("t/0", b"a line\n"), ("t/all", b"a line\n"), ("t/1", b"half a line"),
                       ("t/0.msg", b"record"), ("t/0.json", b'{"value":"x"}\n'),
                       ("t/producers/p", b"a line\n"), ("t/producers/p@1", b"half a line"),
                       ("t/all.json", b'{"key":"k","value":"x"}\n{"value":"y"}\n')):
        assert_errno("EINVAL", append, name, what)
    assert_errors_line(r" EINVAL uid=\d+ pid=\d+ tid=\d+ topics/t/1: .*compacted.*needs a key")
    with opened(topic("t/0"), os.O_WRONLY | os.O_APPEND) as fd:
        for _ in range(20):
            assert_errno("EINVAL", os.write, fd, b"again\n")
    assert_eq(0, count("t"))

    want = {}
    for turn in range(60):
        want |= {key: f"{turn} of {key}" for key in KEYS}
        write("t", want)
    append("t/by-key/line", b"first\nsecond\n")
    want["line"] = "second"
    assert_eq(want, table("t"))
    wait_until(lambda: count("t") == len(want), 60, "each key is there once")
    assert_eq(want, table("t"))
    wait_until(lambda: re.search(rb" cleaned=[1-9]\d*$", read("t/status"), re.M), 60, "status")
    wait_until(lambda: re.search(r"^topicfs_cleaned_bytes_total [1-9]", metrics(), re.M), 60)

    # A reader sees the tombstones, which are removed after delete.retention.ms.
    gone = {key: None for key in KEYS[::2]}
    write("t", gone)
    seen = table("t")
    for key in gone:
        assert seen.pop(key, None) is None, key
        del want[key]
    assert_eq(want, seen)
    wait_until(lambda: count("t") == len(want) + 2, 60, "only the last tombstones stay")
    write("t", want)
    wait_until(lambda: count("t") == len(want), 60, "they are removed after later records")
    assert_eq(want, table("t"))
    broker.restart()
    assert_eq(want, table("t"))
    broker.kill()
    broker.start()
    assert_eq(want, table("t"))

    # A segment is closed and compacted because of its age alone, however little of it is new.
    make_topic("aged", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=1",
               "max.compaction.lag.ms=200")
    for value in "1", "2", "3":
        write("aged", {"k": value, "other " + value: value})
        wait_until(lambda: count("aged") == len(table("aged")), 60, "the older one is gone")
    assert_eq({"k": "3", "other 1": "1", "other 2": "2", "other 3": "3"}, table("aged"))

    # As in Kafka, the first compaction removes existing records that have no key.
    make_topic("later", 1, "segment.ms=300")
    append("later/0", b"plain\n")
    write("later", {"k": "1"})
    append("later/0.msg", b"no key")
    configure("later", "cleanup.policy=delete,compact", "delete.retention.ms=100")
    assert b"cleanup.policy=compact,delete\n" in read("later/config")
    assert_errno("EINVAL", append, "later/0", b"plain\n")
    write("later", {"k": "2"})
    wait_until(lambda: read("later/0") == b"2\n", 60, "one record is left")
    configure("later", "cleanup.policy=")
    append("later/0", b"plain\n")
    assert_eq(b"2\nplain\n", read("later/0"))
