#!/usr/bin/env python3
"""A round that a slow disk holds up appears in the log, with its step, and in the histogram."""
from t import *
from openmetrics import read_metrics

SLOW_DISK = ("strace", "-D", "-f", "-qq", "-o", "/dev/null", "-P", f"{DATA}/t-0/{0:020}.data",
             "-e", "inject=pwrite64:delay_enter=300000")


def slow_rounds():
    found = read_metrics(MNT)[0]
    return (found["topicfs_round_seconds_count"]
            - found['topicfs_round_seconds_bucket{le="0.131072"}'])


expect_log(r"WARN broker: a round took \d+ ms, of which \d{3,} ms in requests of the mount")
with Broker(under=SLOW_DISK):
    make_topic("t")
    before = slow_rounds()
    append("t/0", b"line\n")
    wait_until(lambda: slow_rounds() > before)
