#!/usr/bin/env python3
# Mirrors keep their source's timestamp type, are tiered and compacted like other topics, obey
# byte.rate, and stop if they may have missed a tombstone.
from clients import batch_of
from kafka_wire import Connection, fetch_body, fetched
from sites import *

COMPACTED = ("cleanup.policy=compact", "delete.retention.ms=1", "max.compaction.lag.ms=1",
             "segment.ms=1", "min.cleanable.dirty.ratio=0")
OFTEN = ("--set", "log.cleaner.backoff.ms=10", "--set", "log.retention.check.interval.ms=10")


def put_keys(name, **values):
    for key, value in values.items():
        source.append(f"topics/{name}/0.json",
                      json.dumps({"key": key, "value": value}).encode() + b"\n")


def keys(site, name):
    with contextlib.suppress(OSError):
        return [record["key"] for record in site.records(name)]
    return None


def verify(name, text):
    assert text in link.verify(name), link.read("report")


def check_timestamps():
    def batches(site, name):
        with contextlib.closing(Connection(site.ports[1])) as client:
            return [(batch.timestamp_type, batch.max_timestamp, batch.compression_type)
                    for batch in fetched(client.ask(1, 4, fetch_body(name, 0)))]
    for name, kind in ("stamped", "LogAppendTime"), ("created", "CreateTime"):
        a.create(name, 1, "message.timestamp.type=" + kind)
        with contextlib.closing(Connection(a.ports[1])) as client:
            for codec in 1, 0:
                records = batch_of([b"x" * 100] * 50, compression=codec, age_ms=5000)
                assert_eq(0, client.produce(name.encode(), records))
        link.wait_copied(a, name)
        assert_eq(batches(a, name.encode()), batches(b, name.encode()))


def check_tombstones():
    for name in "middle", "end", "whole":
        a.create(name, 1, *COMPACTED)
        put_keys(name, a="1", b="1")
    link.wait_copied(a, "middle", "end", "whole")
    link.do("pause middle end whole")
    for name in "middle", "end", "whole":
        link.wait_state(name, "paused")
    put_keys("middle", a=None, c="1", d="1", b="2")
    put_keys("end", a=None)
    put_keys("whole", c="1")
    wait_until(lambda: [keys(a, "middle"), keys(a, "end")] == [["c", "d", "b"], ["b"]], 20)
    link.do("resume all")
    link.wait_copied(a, "whole")
    for name in "middle", "end":
        assert "tombstones" in link.wait_state(name, "overtaken")[0]["reason"]
    link.do("accept middle")
    link.wait_ends("middle", [6])
    wait_until(lambda: keys(b, "middle") == ["a", "c", "d", "b"], 20, "the mirror is compacted")
    verify("middle", "compacted on one side: 1; differences: 0")
    source.append("topics/end/config", b"delete.retention.ms=3600000\n")
    wait_until(lambda: b"delete.retention.ms=3600000\n" in mirror.read("topics/end/config"))
    os.rmdir(mirror.path("topics/end"))
    link.wait_copied(a, "end")


def check_tiering():
    a.create("tiered", 1, "segment.bytes=4096")
    for i in range(10):
        source.append("topics/tiered/0", b"%04d\n" % i * 500)
    link.wait_copied(a, "tiered")
    source.append("topics/tiered/config", b"remote.storage.enable=true\nlocal.retention.ms=1\n")
    mirror.append("topics/tiered/config", b"remote.upload.interval.ms=1\n")
    wait_until(lambda: 0 <= int(mirror.status("tiered")[0].get("local_bytes", -1)) < 8192, 20)
    mirror.restart()
    source.append("topics/tiered/0", b"more\n")
    link.wait_copied(a, "tiered")
    verify("tiered", "records: 5001; compacted on one side: 0; differences: 0")


def check_rate():
    a.create("large")
    link.wait_copied(a, "large")
    link.configure("byte.rate=100000")
    source.append("topics/large/0", b"first\n")
    link.wait_copied(a, "large")
    assert b"topicfs-mirror has exited" not in mirror.read("errors")
    link.do("pause")
    for _ in range(400):
        source.append("topics/large/0", os.urandom(25000).hex().encode() + b"\n")
    began = time.monotonic()
    link.do("resume")
    link.wait(lambda: b.ends("large")[0] > 2, "the copy makes progress")
    # A busy machine only raises the bound. The rest allows for the window and for one response.
    assert b.ends("large")[0] * 50000 <= (time.monotonic() - began) * 100000 + (2 << 20)
    link.configure("byte.rate=")
    link.wait_ends("large", [401])

    # The limit keeps verify running while it is canceled, and while its topic is deleted.
    link.configure("byte.rate=1000", "topics.exclude=large")
    for end, result in ((lambda: link.do("cancel"), "result=ECANCELED"),
                        (lambda: os.rmdir(mirror.path("topics/large")), "result=ok")):
        link.do("verify large")
        link.wait(lambda: re.search("running.*records: [1-9]", link.read("report")), "it compares")
        end()
        link.wait(lambda: result in link.read("report"), result)


os.mkdir(CASE_DIR + "/bucket")
with (Site("a", 1, *OFTEN, "--set", f"remote.storage.url=file://{CASE_DIR}/source") as a,
      Site("b", 1, *OFTEN, "--set", f"remote.storage.url=file://{CASE_DIR}/bucket") as b):
    source, mirror = a.any, b.any
    link = b.link(a, "topics=.*")
    check_timestamps()
    check_tombstones()
    check_tiering()
    check_rate()
