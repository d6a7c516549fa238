#!/usr/bin/env python3
# flags: follower remote thin
# A write to PARTITION@OFFSET is stored only if its first record gets that offset, in every format.
# A rejected write stores nothing, and does not move the offset that the open file expects.
from t import *

APPEND = os.O_WRONLY | os.O_APPEND


def rejected(name, what, err, reason):
    before = read(name.split("@")[0])
    with opened(topic(name), APPEND) as fd:
        assert_errno(err, os.write, fd, what)
    assert_errors_line(f" {err} .*topics/{re.escape(name)}: .*{reason}")
    assert_eq(before, read(name.split("@")[0]))


def check_formats(name):
    writes = {"": b"a\n\n", ".json": b'{"value":"b"}\n\n{"key":"k","value":"c"}\n',
              ".jsonl": b'{"value":"d"}\n', ".msg": b"e\nf", ".batch": read("source/0.batch")}
    for suffix, what in writes.items():
        end = len(records(f"{name}.json"))
        rejected(f"{name}@{end + 1}{suffix}", what, "ERANGE", rf"past the end of the log \({end}\)")
        append(f"{name}@{end}{suffix}", what)
        rejected(f"{name}@{end}{suffix}", what, "EEXIST", f"offset {end} is already taken")
    assert_eq(["a", "", "b", "c", "d", "e\nf", "g", "h"],
              [record["value"] for record in records(f"{name}.json")])


def check_descriptor(name):
    with opened(topic(f"{name}@9"), APPEND) as early, \
            opened(topic(f"{name}@8"), os.O_RDWR | os.O_SYNC) as fd:
        assert_errno("ERANGE", os.write, early, b"early\n")
        os.write(fd, b"one\ntwo\n")
        os.write(fd, b"three\n")
        assert_eq([8, 9, 10], [json.loads(ack)["offset"] for ack in os.read(fd, 4096).splitlines()])
        append(name, b"other\n")
        for _ in range(2):
            assert_errno("EEXIST", os.write, fd, b"four\n")
        os.fsync(fd)
    assert_eq(b"one\ntwo\nthree\nother\n", read(f"{name}@8.."))


def check_bad_input():
    make_topic("bad", 1, "max.message.bytes=1000")
    batch = read("source/0.batch")
    for name in "bad/0@0", "bad/0@0.json":
        rejected(name, b'{"value":"x"}', "EINVAL", "newline.* write each record at once")
        with opened(topic(name), APPEND) as fd:
            for piece in b'{"value":"x"}\n{"value":', b'"y"}\n':
                assert_errno("EINVAL", os.write, fd, piece)
    make_topic("locks", 1, "key.index=true")
    run("printf anna >>locks/keys/seat/all@0", status=1)
    run("echo ben >>locks/keys/seat/all@0")
    assert_eq(b"ben\n", read("locks/0"))
    rejected("bad/0@0.json", b"\n", "EINVAL", "must contain a record")
    rejected("bad/0@0.batch", batch + batch[:-1], "EINVAL", "complete batch")
    rejected("bad/0@0", b"x" * 1001 + b"\n", "EMSGSIZE", "max.message.bytes")
    rejected("bad/0@0", b"x\n" * (1 << 20), "EMSGSIZE", "kernel splits")
    rejected(f"bad/0@{2**63 - 1}", b"x\ny\n", "ERANGE", "past the end")
    with opened(topic("bad/0@0.json"), APPEND) as fd:
        for _ in range(2):  # The partition file would skip the bad line the second time.
            assert_errno("EINVAL", os.write, fd, b'{"value":"good"}\nbad\n')
    with opened(topic("bad/0@0"), APPEND) as fd:
        assert_errno("EINVAL", os.write, fd, b"whole\nhalf")
        assert_errno("EINVAL", os.write, fd, b" and its rest\n")
    run("echo " + "x" * 9000 + " >> bad/0@0", status=1)  # bash writes this line in pieces.
    assert_eq(b"", read("bad/0"))
    for position in "0..", "0..1", "-1", "latest", "earliest", "2026-02-02T10:30:00Z":
        assert_errno("EPERM", os.open, topic(f"bad/0@{position}"), APPEND)
    assert_errno("ENOENT", os.open, topic("bad/all@0"), APPEND)
    os.mkdir(f"{MNT}/transactions/x")
    with opened(f"{MNT}/transactions/x/control", os.O_RDWR) as control:
        os.write(control, b"begin")
        assert_errno("ENOENT", os.open, f"{MNT}/transactions/x/topics/bad/0@0", APPEND)


def check_settings():
    make_topic("compact", 1, "cleanup.policy=compact")
    rejected("compact/0@0", b"x\n", "EINVAL", "needs a key")
    append("compact/0@0.json", b'{"key":"k","value":"x"}\n')
    os.mkdir(f"{MNT}/schemas/number")
    run(f"""echo '{{"type":"number"}}' > '{MNT}/schemas/number/1'""")
    make_topic("typed", 1, "schema=number", "acks=0")
    rejected("typed/0@0", b"1\ntext\n", "EBADMSG", "line 2")
    run("echo 1 >> typed/0@0; if echo 2 > typed/0@0; then exit 1; fi")
    assert_eq(b"1\n", read("typed/0"))


with Broker():
    make_topic("source")
    append("source/0", b"g\nh\n")
    # In a cluster, this broker leads one of the partitions.
    make_topic("t", 3)
    for number in range(3):
        check_formats(f"t/{number}")
        check_descriptor(f"t/{number}")
    check_bad_input()
    check_settings()
