#!/usr/bin/env python3
# flags: waits
# `health` reports a disk that is slow or stalled, and the requests that wait for it.
import threading

from gated import GatedBroker, held_writer, stopped_disk, write_lines
from health import await_clear, await_problem
from t import *


def sync(name):
    with opened(topic(name), os.O_WRONLY | os.O_APPEND) as fd:
        os.fsync(fd)


allow_log("the disk is")
with GatedBroker("--set", "replica.lag.time.max.ms=1000"):
    make_topic("heavy")
    read("heavy/status")
    with held_writer(MNT, f"{DATA}/heavy-0", write_lines, topic("heavy/0")):
        await_problem("disk-slow", "brokers/1")
    await_clear("disk-slow")

    # The record is too large for the journal, so the partition's own files are synced.
    make_topic("t", 1, "sync=false")
    read("t/status")
    threads = [threading.Thread(target=sync, args=("t/0",)) for _ in range(510)]
    with stopped_disk(f"{DATA}/t-0"):
        append("t/0", (b"x" * 99999 + b"\n") * 11)
        for thread in threads:
            thread.start()
        await_problem("requests-waiting", "brokers/1")
        await_problem("disk-stalled", "brokers/1")
    for thread in threads:
        thread.join()
    await_clear("requests-waiting")
    await_clear("disk-stalled")
