#!/usr/bin/env python3
# flags: follower remote thin
# A record that a group's reader has begun is read to its end, whatever retention does meanwhile;
# only then the reader is told that it was overtaken.
from pathlib import Path

from t import *

LINES = [b"%06d " % i + b"z" * (300000 if i == 900 else 60 + i % 57) + b"\n" for i in range(4000)]
TEXT = b"".join(LINES)
LONG = 128 << 10


def fill(name, keyed):
    with opened(topic(name + ("/0.json" if keyed else "/0")), os.O_WRONLY | os.O_APPEND) as fd:
        for at in range(0, len(LINES), 100):
            lines = LINES[at:at + 100]
            if keyed:
                lines = [b'{"key":"k","value":"%s"}\n' % line[:-1] for line in lines]
            os.write(fd, b"".join(lines))


def start(name):
    return int(re.search(r"start=(\d+)", read(name + "/status").decode())[1])


def is_removed(name, offset):
    """From every copy: in a cluster each broker removes its own a moment behind the leader."""
    firsts = [min(file.name for file in copy.glob("*.data"))
              for copy in Path(CASE_DIR).glob(f"data*/{name}-0")]
    return start(name) > offset and all(int(first[:20]) > offset for first in firsts)


with Broker("--set", "log.retention.check.interval.ms=20"):
    for name, keyed in (("plain", False), ("keyed", True)):
        make_topic(name, 1, "segment.bytes=100000")
        fill(name, keyed)
        make_group(name)
        with opened(group(f"{name}/topics/{name}"), os.O_RDONLY | os.O_NONBLOCK) as fd:
            given = b""
            while not given or given.endswith(b"\n"):
                given += os.read(fd, LONG)
            assert_eq(TEXT[:len(given)], given)
            begun = given.count(b"\n")
            configure(name, "retention.bytes=1000")
            wait_until(lambda n=name, b=begun: is_removed(n, b + 1), what="it is removed")
            # By pieces, too; and once more.
            at = len(given)
            given += os.read(fd, 7)
            while not given.endswith(b"\n"):
                given += os.read(fd, LONG)
            assert_eq(b"".join(LINES[:begun + 1]), given, "what was begun is finished")
            assert_eq(given[at:], os.pread(fd, 1 << 20, at))
            assert_errno("ESTALE", os.read, fd, LONG)
            first = start(name)
            assert_eq(LINES[first], os.read(fd, LONG).splitlines(True)[0])
