#!/usr/bin/env python3
# flags: slow timeout=120
# Every broker setting works at its minimum and its maximum. The broker starts, accepts records and
# commits unless the setting prevents that, and stops.
import shutil

from t import *

SETTING = re.compile(r"^  ([a-z.]+)=\S*  \[(-?\d+)(?: to (-?\d+))?", re.M)
# Expected errors: a reserve as large as the disk, a record limit of zero, and too few replicas.
REFUSALS = {"disk.reserve.percent": "ENOSPC", "disk.reserve.bytes": "ENOSPC",
            "message.max.bytes": "EMSGSIZE", "min.insync.replicas": "EROFS",
            "default.replication.factor": "EINVAL"}


def use():
    make_topic("t")
    make_group("g", "commit=manual")
    append("t/0", b"one\n")
    assert_eq(b"one\n", read("t/0"))
    put("g/commit", "t 0 1\n")
    assert_eq(1, committed("g", "t"))


def main():
    settings = SETTING.findall(run(TOPICFS, "broker", "--help", cwd="/").decode())
    assert len(settings) > 20, settings
    for name, least, largest in settings:
        for value in (least, largest or least):
            with Broker("--set", f"{name}={value}"):
                try:
                    use()
                except OSError as e:
                    assert_eq(REFUSALS.get(name), errno.errorcode[e.errno], f"{name}={value}")
            shutil.rmtree(DATA)


allow_log("ENOSPC")
main()
