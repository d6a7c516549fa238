#!/usr/bin/env python3
# flags: slow
# A supervisor that is PID 1, as in a container, reaps the helper that a crash or a reload orphans.
import os
import signal

from buckets import helpers
from t import CASE_DIR, MNT, STOP_S, TOPICFS, Broker, allow_log, assert_eq, run, skip, wait_until

UNSHARE = ("unshare", "--pid", "--fork", "--kill-child")

if os.geteuid() or run(*UNSHARE, "true", cwd="/", status=None)[0]:
    skip("needs permission to create PID namespaces")

allow_log("was killed by signal 9")
os.mkdir(f"{CASE_DIR}/store")
broker = Broker("--set", f"remote.storage.url=file://{CASE_DIR}/store", under=UNSHARE)
supervisor = broker.pid
for crashes in True, False:
    serving, = helpers(supervisor)
    orphan, = wait_until(lambda pid=serving: helpers(pid))
    if crashes:
        os.kill(serving, signal.SIGKILL)
    else:
        run(TOPICFS, "reload", MNT, cwd="/")
    wait_until(lambda pid=orphan: not os.path.exists(f"/proc/{pid}"), 5, "the helper is reaped")
    os.listdir(MNT)
os.kill(supervisor, signal.SIGTERM)
assert_eq(0, broker.process.wait(STOP_S))
