#!/usr/bin/env python3
# flags: timeout=120
"""A writer that outruns the disk waits by itself, and all its records arrive in order."""
from clients import Kafka
from gated import LINES, GatedBroker, held_writer, write_lines
from t import *


def produce(port):
    run("kcat", "-P", "-b", f"127.0.0.1:{port}", "-t", "kafka", stdin=b"".join(LINES), limit_s=60)


def commit_each():
    os.mkdir(f"{MNT}/transactions/x")
    with opened(f"{MNT}/transactions/x/control", os.O_RDWR) as control:
        for line in LINES:
            os.write(control, b"begin\n")
            with opened(f"{MNT}/transactions/x/topics/committed/0", os.O_WRONLY) as fd:
                os.write(fd, line)
            os.write(control, b"commit\n")


def check(name, write, *args, settings=()):
    make_topic(name, 1, *settings)
    read(f"{name}/status")
    with held_writer(MNT, f"{DATA}/{name}-0", write, *args):
        with opened(topic("light/0"), os.O_WRONLY | os.O_APPEND | os.O_SYNC) as fd:
            for _ in range(100):
                os.write(fd, b"line\n")
    assert read(f"{name}/0") == b"".join(LINES)


expect_log("WARN store: the disk is 1 MiB behind; writes to plain-0 are delayed")
allow_log("WARN store: the disk is")
with GatedBroker():
    make_topic("light")
    check("plain", write_lines, topic("plain/0"))
    assert_errors_line("the disk is 1 MiB behind")
    check("rolling", write_lines, topic("rolling/all"), settings=["segment.bytes=300000"])
    check("keyed", write_lines, topic("keyed/by-key/k"))
    check("shipped", write_lines, topic("shipped/producers/p"))
    check("committed", commit_each)
    with Kafka() as kafka:
        check("kafka", produce, kafka.port)

    make_topic("doomed")
    read("doomed/status")
    with held_writer(MNT, f"{DATA}/doomed-0", assert_errno, "ENODEV", write_lines,
                     topic("doomed/0")):
        os.rmdir(topic("doomed"))
