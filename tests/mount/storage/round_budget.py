#!/usr/bin/env python3
# flags: timeout=180
"""Bulk writes, a large commit and a wide topic keep each round within the budgets of gated.c."""
import glob

from gated import GatedBroker, assert_loop_is_free
from t import *

WIDE = 3000


def offsets_end():
    return sum(map(int, re.findall(rb" end=(\d+)", read("__consumer_offsets/status"))))


allow_log("WARN store: the disk is")
with GatedBroker():
    make_topic("bulk", 1, "segment.bytes=10000000")
    run("bash", "-ec", "yes $(seq -s, 30) | head -n 400000 | dd of=topics/bulk/0 bs=512K "
        "iflag=fullblock oflag=append conv=notrunc status=none", cwd=MNT, limit_s=60)
    os.mkdir(f"{MNT}/transactions/x")
    run("bash", "-ec", "exec 3<>control; echo begin >&3; seq 1000000 >>topics/bulk/0; "
        "echo commit >&3", cwd=f"{MNT}/transactions/x", limit_s=60)
    assert b" end=1400000 " in read("bulk/status")

    make_topic("wide", WIDE)
    assert_eq(WIDE, read("wide/status").count(b"\n"))
    append(f"wide/{WIDE - 1}", b"last\n")
    make_group("g")
    with opened(group("g/topics/wide"), os.O_RDONLY) as fd:
        assert_eq(b"last\n", os.read(fd, 100))
        wait_until(lambda: offsets_end() > WIDE, 30, "every partition has an entry")
    os.rmdir(topic("wide"))
    append("../cluster/control", b"purge all\n")
    wait_until(lambda: offsets_end() > 2 * WIDE, 30, "every entry has a tombstone")
    wait_until(lambda: not glob.glob(f"{DATA}/wide-*"), 90)
    assert_loop_is_free()
