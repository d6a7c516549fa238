#!/usr/bin/env python3
"""With many topics, `metrics` is rendered in slices. Concurrent readers get a complete text that
counts their own writes, while topics come and go, and the counters survive a reload."""
from concurrent.futures import ThreadPoolExecutor

from t import *
from openmetrics import read_metrics

TOPICS, WRITES = 600, 3
USED = (0, 1, TOPICS // 2, TOPICS - 1)


def check(idx, wanted):
    found = read_metrics(MNT)[0]
    assert_eq(wanted, found[f'topicfs_topic_records_in_total{{topic="t{idx}"}}'])
    assert_eq(TOPICS, sum(key.startswith('topicfs_topic_segments{topic="t') for key in found))
    return found


def write_and_check(idx):
    for i in range(WRITES):
        make_topic(f"brief{idx}")
        append(f"t{idx}/0", b"line\n")
        check(idx, i + 1)
        os.rmdir(topic(f"brief{idx}"))


with Broker(), ThreadPoolExecutor(len(USED)) as pool:
    list(pool.map(make_topic, (f"t{i}" for i in range(TOPICS))))
    list(pool.map(write_and_check, USED))
    last = check(0, WRITES)
    assert 0 < last["topicfs_round_cpu_max_seconds"] <= last["topicfs_round_seconds_sum"]
    run(TOPICFS, "reload", MNT, cwd="/")
    for used in USED:
        check(used, WRITES)
