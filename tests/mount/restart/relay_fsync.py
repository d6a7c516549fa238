#!/usr/bin/env python3
# After a crash of the broker process, fsync on an open `all` covers the partitions whose logs the
# new process has not opened yet.
import os
import select
import signal

from gated import GatedBroker, stopped_disk
from t import (DATA, Child, allow_log, assert_eq, has_ended, make_topic, opened, read, serving,
               topic, wait_until)

LAST = 2999  # a broker opens unused logs in order

allow_log("killed by signal")
with GatedBroker("--set", "journal.bytes=0") as broker:
    make_topic("t", LAST + 1, "sync=false")
    with opened(topic("t/all.json"), os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, b'{"topic":"t","partition":%d,"value":"x"}\n' % LAST)
        with stopped_disk(f"{DATA}/t-{LAST}"):
            pid = serving(broker.process.pid)
            os.kill(pid, signal.SIGKILL)
            wait_until(lambda: has_ended(pid))
            syncer = Child(os.fsync, fd)
            wait_until(lambda: syncer.is_waiting() or select.select([syncer.pipe], [], [], 0)[0])
            read("t/config")
            assert not select.select([syncer.pipe], [], [], 0.05)[0], "fsync has returned"
        with syncer:
            syncer.result()
    assert_eq(b"x\n", read(f"t/{LAST}"))
