#!/usr/bin/env python3
# Retention logs one line per topic, with the number of records and bytes deleted and whether the
# time limit or the size limit applied. The numbers match what was deleted.
from t import *

LINE = re.compile(r" INFO (\w+): retention deleted (\d+) records, (\d+) bytes: "
                  r".*(older than|exceeded) retention\.(ms|bytes)$", re.M)


def told(name):
    """Returns this topic's number of log lines, the records deleted, and the reasons."""
    with open(LOG, encoding="utf-8") as f:
        found = [m for m in LINE.findall(f.read()) if m[0] == name]
    return len(found), sum(int(m[1]) for m in found), {m[4] for m in found}


def gone(name):
    return sum(int(n) for n in re.findall(r" start=(\d+)", read(name + "/status").decode()))


with Broker("--set", "log.retention.check.interval.ms=300"):
    for name, setting in (("old", "retention.ms=0"), ("large", "retention.bytes=9000")):
        make_topic(name, 8, "segment.bytes=4096")
        for partition in range(8):
            append(f"{name}/{partition}", b"x" * 99 + b"\n")
            for _ in range(30):
                append(f"{name}/{partition}", (b"x" * 99 + b"\n") * 10)
        configure(name, setting)
    wait_until(lambda: told("old")[1] == 8 * 301)
    wait_until(lambda: told("large")[1])
    wait_until(lambda: told("large")[1] == gone("large"))
    assert_eq({"ms"}, told("old")[2])
    assert_eq({"bytes"}, told("large")[2])
    # One line per check that deletes something, not one for each of about 60 segments.
    assert told("old")[0] <= 12 and told("large")[0] <= 12, (told("old"), told("large"))
