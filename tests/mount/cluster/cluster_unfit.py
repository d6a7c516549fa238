#!/usr/bin/env python3
# flags: slow timeout=180
# A leader restarts with a corrupt value in its active segment, and with a segment of another
# partition in the directory of a second topic. It repairs the first replica. It does not lead the
# second one until the file is removed, and then opens the log without any request.
import errno
import os
import shutil

from health import await_clear, await_problem
from t import CASE_DIR, TOPICFS, allow_log, assert_eq, run, wait_until
from three import Cluster

FIRST = "00000000000000000000"
LINES = b"".join(b"record %d\n" % n for n in range(100))

with Cluster() as cluster:
    one, two = cluster[1], cluster[2]
    for topic in "t", "u":
        two.append("cluster/control", b"create %s\n" % topic.encode())
        two.append("cluster/control", b"reassign %s 0 1,2,3\n" % topic.encode())
        cluster.wait_in_sync(topic)
        two.append(f"topics/{topic}/0", LINES)
    one.stop()
    allow_log(r"ERROR t-0: .*the values do not match their checksum")
    allow_log(r"ERROR u: partition 0 cannot be opened")
    allow_log(r"unfit to lead until")
    with open(f"{one.data}/t-0/{FIRST}.data", "r+b") as f:
        f.write(b"R")
    stray = f"{one.data}/u-0/00000000000000009999.meta"
    shutil.copy(f"{one.data}/t-0/{FIRST}.meta", stray)
    one.start()
    one.wait_ready()

    def is_readable():
        try:
            return one.read("topics/t/0") == LINES
        except OSError as e:
            assert_eq("EIO", errno.errorcode[e.errno])
            return False
    wait_until(is_readable, 60, "the active segment is repaired")

    def has_handed_over():
        status = two.read("topics/u/status")
        return status.endswith(b" unfit=1:unopened\n") and b" leader=1 " not in status
    wait_until(has_handed_over, 60, "another broker leads the unopened log")
    two.append("topics/u/0", b"meanwhile\n")
    assert b'topicfs_unfit_replicas{reason="unopened"} 1\n' in one.read("metrics")
    assert b"until its log can be opened" in one.read("errors")
    await_problem("replica-unopened", "brokers/1/topics/u/0", mount=two.mnt)
    os.unlink(stray)
    await_clear("replica-unopened", mount=two.mnt)
    wait_until(lambda: b"unfit" not in two.read("topics/u/status"), 60, "the log is opened")
    cluster.wait_in_sync("u")
    assert_eq(LINES + b"meanwhile\n", one.read("topics/u/0"))
run(TOPICFS, "verify", one.data, cwd=CASE_DIR)
