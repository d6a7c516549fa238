#!/usr/bin/env python3
# flags: thin
# If compaction, retention or a schema change alters a range after it was sized, reads fail with
# ESTALE and never return other bytes. The next open has the new size.
from ranges import check, read_on, unsized
from t import *

PAD = "x" * 300


def sized(name):
    fd = os.open(topic(name), os.O_RDONLY)
    os.fstat(fd)
    return fd


def produce(name, keys):
    for i in range(0, len(keys), 500):
        append(name + "/0.json", "".join(f'{{"key":{k},"value":"{k}{PAD}"}}\n'
                                         for k in keys[i:i + 500]).encode())


def delete_records(name, offset):
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, f"delete-records {name} 0 {offset}\n".encode())


def check_compaction():
    make_topic("c", 1, "segment.bytes=200000")
    produce("c", [i % 4000 for i in range(8000)])
    names = "c/0@0..", "c/all", "c/0.json", "c/all.jsonl", "c/0.batch"
    files = [sized(name) for name in names]
    begun = os.open(topic("c/0.json"), os.O_RDONLY)
    os.read(begun, 100)
    configure("c", "cleanup.policy=compact", "max.compaction.lag.ms=20")
    wait_until(lambda: unsized("c/0@0..").count(b"\n") == 4000, 30)
    for fd in files:
        for _ in range(2):
            assert_errno("ESTALE", os.pread, fd, 100, 1000)
        os.close(fd)
    assert_eq(0, os.fstat(begun).st_size, "the bytes already read are no longer in the range")
    os.close(begun)
    assert_errors_line("compaction or a schema change has altered this range")
    for name in names[:-1]:
        check(name)
    # A short range of a compacted topic keeps its bytes, and a cached index is not reused.
    short, wanted = sized("c/0@4000..4100.json"), unsized("c/0@4000..4100.json")
    produce("c", range(50))
    wait_until(lambda: unsized("c/0@4000..4050") == b"", 30)
    assert read_on(short) == wanted
    os.close(short)
    check("c/all.jsonl")


def check_retention():
    for suffix in "", ".jsonl":
        name = "r" + suffix[1:]
        make_topic(name, 1, "segment.bytes=200000")
        produce(name, range(4000))
        path = f"{name}/0@0..{suffix[1:]}"
        whole = unsized(path)
        reader, other = sized(path), sized(path)
        with opened(topic(path), os.O_RDONLY) as late:
            got = os.read(reader, 1000)
            delete_records(name, 3000)
            rest = check(f"{name}/0@earliest..{suffix[1:]}")
            assert_eq(len(rest), os.fstat(late).st_size)
            assert_errno("ESTALE", os.read, late, 100)
            assert read_on(late) == rest
        assert_errno("ESTALE", os.pread, other, 100, 500000)
        assert_eq(rest[-100:], os.pread(other, 100, len(whole) - 100))
        # A sequential reader gets whole records, then ESTALE once, then the oldest record.
        try:
            while True:
                got += os.read(reader, 5000) or fail("the end came before ESTALE")
        except OSError as e:
            assert_eq(errno.ESTALE, e.errno)
        assert whole.startswith(got) and got.endswith(b"\n")
        assert read_on(reader) == rest
        os.close(reader)
        os.close(other)


def check_schema():
    make_topic("s")
    append("s/0.json", b'{"value_base64":"AAAAAAECYQ=="}\n' * 9000)
    os.mkdir(MNT + "/schemas/s")
    unknown = sized("s/0.jsonl")
    with open(MNT + "/schemas/s/1.avro", "w") as f:
        f.write('{"type":"record","name":"R","fields":[{"name":"f","type":"string"}]}')
    assert b'"value":{"f":"a"}' in check("s/0.jsonl")
    assert_errno("ESTALE", os.read, unknown, 100)
    known = sized("s/0.jsonl")
    os.unlink(MNT + "/schemas/s/1.purge")
    assert b'"value":null' in check("s/0.jsonl")
    assert_errno("ESTALE", os.read, known, 100)
    run(TOPICFS, "reload", MNT, cwd="/")
    assert_errno("ESTALE", os.read, known, 100)
    os.close(unknown)
    os.close(known)


with Broker("--set", "log.cleaner.backoff.ms=20", "--set", "log.retention.check.interval.ms=20"):
    check_compaction()
    check_retention()
    check_schema()
