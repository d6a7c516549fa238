#!/usr/bin/env python3
# Settings accept durations and sizes with units, and booleans in any case. They read back plain.
from clients import Kafka
from kafka_administration import BAD_CONFIG, BROKER, GROUP, SET, Administrator
from t import *
from web import Web

with (Broker("--set", "log.retention.hours=2d", "--set", "log.segment.bytes=1MiB", "--set",
             "auto.create.topics.enable=False"), Kafka() as kafka, Web() as web):
    make_topic("t", 1, "segment.ms=1h30m", "retention.bytes=10GB", "preallocate=TRUE")
    assert {b"retention.ms=172800000", b"segment.bytes=1048576", b"segment.ms=5400000",
            b"retention.bytes=10000000000", b"preallocate=true"} <= set(read("t/config").split())
    for line, message in (("retention.ms=1GB", "a duration"), ("retention.bytes=7d", "a size"),
                          ("retention.ms=9999999w", "100 years"), ("num.partitions=1K", '"1K"$'),
                          ("retention.bytes=9999999TiB", "must be -1 to"),
                          ("segment.bytes=2GiB", "must be 1024 to")):
        assert_errno("EINVAL", configure, "t", line)
        assert re.search(message, errors_lines()[-1]), errors_lines()
    run(TOPICFS, "broker", "--data", "unused", "--mount", "unused", "--set", "log.roll.hours=90m",
        status=2, cwd=CASE_DIR)

    make_group("g", "session.timeout.ms=1m")
    assert "session.timeout.ms=60000\n" in get("g/config")
    os.mkdir(MNT + "/links/l")
    run("printf 'byte.rate=1MB\\ntopic.retention.ms=1d\\n' > ../links/l/config")
    assert read("../links/l/config").startswith(b"byte.rate=1000000\ntopic.retention.ms=86400000\n")
    web.ask("PATCH", "topics/t", {"config": {"retention.ms": "3d"}})
    assert b"retention.ms=259200000\n" in read("t/config")

    client = Administrator(kafka.port)
    assert_eq(0, client.alter("t", ("retention.ms", SET, "1w"), ("retention.bytes", SET, "1KiB")))
    assert_eq(("604800000", "1024"), (client.own("t")["retention.ms"],
                                      client.own("t")["retention.bytes"]))
    assert_eq(BAD_CONFIG, client.alter("t", ("retention.ms", SET, "1KiB")))
    assert_eq(0, client.alter("", ("log.cleaner.backoff.ms", SET, "2s"), kind=BROKER))
    assert_eq(b"broker=all log.cleaner.backoff.ms=2000\n", read("../cluster/overrides"))
    assert_eq(0, client.alter("q", ("share.record.lock.duration.ms", SET, "20s"), kind=GROUP))
    assert "lease.ms=20000\n" in get("q/config")
