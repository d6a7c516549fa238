#!/usr/bin/env python3
"""Durable appends, rolls, commits, retention, compaction, compression and the deletion of a topic
leave every sync to a helper thread."""
import glob

from gated import GatedBroker, assert_loop_is_free
from t import *

TOPICS = {"expiring": "retention.bytes=1", "compacted": "cleanup.policy=compact",
          "packed": "compression.type=zstd"}


def first_file_len(name):
    try:
        return os.path.getsize(f"{DATA}/{name}-0/{0:020}.data")
    except FileNotFoundError:
        return 0


with GatedBroker("--set", "log.retention.check.interval.ms=50", "--set",
                 "log.cleaner.backoff.ms=50"):
    make_group("g")
    os.mkdir(f"{MNT}/transactions/x")
    for name, setting in TOPICS.items():
        make_topic(name, 1, "segment.bytes=4096", setting)
        with opened(topic(f"{name}/by-key/k"), os.O_WRONLY | os.O_SYNC) as fd:
            for _ in range(20):
                os.write(fd, b"x" * 1000 + b"\n")
    put("g/commit", "packed 0 1\n")
    run("bash", "-ec", "exec 3<>control; echo begin >&3; echo a >>topics/packed/0; "
        "echo b >>topics/expiring/0; echo commit >&3", cwd=f"{MNT}/transactions/x")
    for name in TOPICS:
        wait_until(lambda name=name: not first_file_len(name), 30, name)
        os.rmdir(topic(name))
    wait_until(lambda: not glob.glob(f"{DATA}/*.gone"))
    if "o_direct" not in os.environ.get("TOPICFS_REFUSE", ""):
        wait_until(lambda: os.path.getsize(f"{DATA}/journal"))
    assert_loop_is_free()
