#!/usr/bin/env python3
# flags: follower remote thin
# values.json has each latest value of a prefix, and then every change, also across a reload.
from t import *

SITE = "t/keys/%s.%/"


def put(pairs):
    lines = (json.dumps({"key": key, "value": value}) + "\n" for key, value in pairs)
    append("t/all.json", "".join(lines).encode())


def pairs_of(text):
    return [(r["key"], r["value"]) for r in map(json.loads, text.splitlines())]


def reload():
    run(TOPICFS, "reload", DATA if IS_THIN else MNT, cwd="/")


def take(f, cnt):
    return pairs_of(b"".join(f.readline() for _ in range(cnt)))


def check_no_gap():
    """Keys change on both sides of the reader, while it has most values still to list."""
    values = [(f"s.{n:04}", "v" * 200) for n in range(3000)]
    put([(key, "old") for key, _ in values] + [("other", "x"), ("s", "x"), ("s.gone", "x")])
    put([*values, ("s.gone", None)])
    changes = [("s.0000", "a"), ("s.2999", None), ("s.2000", "b"), ("s.2000", "c"), ("s.new", "d")]
    with (open(topic(SITE + "values@earliest.json"), "rb") as stream,
          open(topic(SITE + "values.json"), "rb") as file):
        assert_eq([values[:10]] * 2, [take(stream, 10), take(file, 10)])
        put([*changes, ("other", "y")])
        reload()
        assert values[10:] == take(stream, 2990) == pairs_of(file.read())
        assert_eq(b"", file.read(99))
        os.fstat(file.fileno())
        for got in take(stream, 5), pairs_of(file.read()):
            assert_eq(sorted(changes, key=lambda c: c[0]), sorted(got, key=lambda c: c[0]))
        reload()
        put([("s.0001", "e")])
        assert_eq([("s.0001", "e")], take(stream, 1))
    assert_eq([("s.2000", "c")], pairs_of(read("t/keys/%s.2000%/values@earliest,wait=0.json")))


def check_jsonl():
    put([("j.a", '{"n":1}')])
    assert_eq([("j.a", {"n": 1})], pairs_of(read("t/keys/%j.%/values.jsonl")))


def check_tail():
    def has(*wanted):
        with open(CASE_DIR + "/tail", "rb") as f:
            text = f.read()
        return text.endswith(b"\n") and pairs_of(text) == list(wanted)

    put([("tail.a", "1")])
    with open(CASE_DIR + "/tail", "wb") as out:
        tail = subprocess.Popen(["tail", "-s", "0.02", "-n", "+1", "-f",
                                 topic("t/keys/%tail.%/values.json")], stdout=out)
    wait_until(lambda: has(("tail.a", "1")))
    run("echo 2 > t/keys/tail.b/value")
    wait_until(lambda: has(("tail.a", "1"), ("tail.b", "2")))
    reload()
    run("rm t/keys/tail.a/value")
    wait_until(lambda: has(("tail.a", "1"), ("tail.b", "2"), ("tail.a", None)))
    tail.terminate()
    tail.wait()


def check_wakeups():
    """Only the reader of the prefix that has changed becomes ready."""
    with (opened(topic("t/keys/%w1%/values@latest.json"), os.O_RDONLY | os.O_NONBLOCK) as one,
          opened(topic("t/keys/%w2%/values@latest.json"), os.O_RDONLY) as two):
        with Child(os.read, two, 999) as waiter:
            wait_until(waiter.is_waiting)
            assert_errno("EAGAIN", os.read, one, 999)
            put([("w1.a", "x")])
            assert_eq([one], select.select([one], [], [], 10)[0])
            assert_eq([("w1.a", "x")], pairs_of(os.read(one, 999)))
            put([("w2.a", "y")])
            assert_eq([("w2.a", "y")], pairs_of(waiter.result()))


def check_deletion():
    """A reader that has missed a change never continues."""
    with opened(topic("t/keys/%d%/values@latest.json"), os.O_RDONLY) as fd:
        put([("d.a", "lost")])
        for partition in range(3):
            run(f"echo delete-records t {partition} latest > ../cluster/control")
        put([("d.a", "kept")])
        for _ in range(2):
            assert_errno("ESTALE", os.read, fd, 999)
    assert_eq([("d.a", "kept")], pairs_of(read("t/keys/%d%/values.json")))


def check_compaction():
    """Compaction overtakes a listing, and then removes a tombstone that a reader has not seen."""
    def put_all(value):
        append("c/all.json", b"".join(b'{"key":"%03d","value":%s}\n' % (n, value) for n in keys))

    keys = range(400)
    make_topic("c", 1, "key.index=true", "cleanup.policy=compact", "segment.ms=100",
               "min.cleanable.dirty.ratio=0", "delete.retention.ms=1")
    put_all(b'"%s"' % (b"v" * 500))
    with (open(topic("c/keys/%%/values.json"), "rb") as file,
          opened(topic("c/keys/%%/values@latest.json"), os.O_RDONLY) as behind):
        first = take(file, 1)
        run("echo x > c/keys/gone/value; rm c/keys/gone/value")
        put_all(b'"new"')
        wait_until(lambda: len(records("c/0.json")) == len(keys), 30, "compaction")
        assert_eq([f"{n:03}" for n in keys], [key for key, _ in first + pairs_of(file.read())])
        assert_errno("ESTALE", os.read, behind, 999)


def check_transaction():
    os.mkdir(MNT + "/transactions/x")
    with (opened(MNT + "/transactions/x/control", os.O_RDWR) as control,
          open(topic("t/keys/%x.%/values@earliest.json"), "rb") as stream):
        for end in "abort", "commit":
            os.write(control, b"begin\n")
            append("../transactions/x/topics/t/by-key/x." + end, b"v\n")
            assert_eq([], os.listdir(topic("t/keys/%x.%")))
            os.write(control, end.encode() + b"\n")
        assert_eq([("x.commit", "v")], take(stream, 1))


def check_large_values():
    """The partitions cannot all hold their next record at once."""
    make_topic("large", 8, "key.index=true")
    for n in range(16):
        append(f"large/keys/{n:02}/all", b"%x" % n * 400000 + b"\n")
    assert [(f"{n:02}", f"{n:x}" * 400000) for n in range(16)] == pairs_of(
        read("large/keys/%%/values.json"))


with Broker("--set", "log.cleaner.backoff.ms=20"):
    make_topic("t", 3, "key.index=true")
    check_no_gap()
    check_jsonl()
    check_tail()
    check_wakeups()
    check_deletion()
    # Replicas wait a minute before they compact a segment.
    if IS_THIN or "TOPICFS_BINARY" not in os.environ:
        check_compaction()
    check_transaction()
    check_large_values()
