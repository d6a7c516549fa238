#!/usr/bin/env python3
# On a single broker, all workers keep their leases across a reload and a crash. Acknowledgments,
# delivery counts and delays survive a restart.
from queues import *


def crash(broker):
    """Kills the broker, whose supervisor keeps the mount and starts the next one."""
    pid = serving(broker.process.pid)
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: has_ended(pid))


with Broker() as broker:
    allow_log("the broker (was killed|exited)|signal 9")
    make_topic("t")
    make_queue("q")
    append("t/0", b"stuck\nnamed\ndone\nheld back\nread past\nlast\n")
    with Worker("q") as stuck, Worker("q", request="") as receiver, Worker("q") as w:
        first = stuck.take("stuck")
        named = receiver.take("named")
        w.take("done")
        ack("q", "release", w.take("held back"), "delay.ms=600000")
        w.take("read past")
        last = w.take("last")
        for restart in (lambda: run(TOPICFS, "reload", MNT), lambda: crash(broker)):
            restart()
            # A delayed record counts as available until the broker has read it again.
            wait_until(lambda: depth("q") == {"leased": 3, "delayed": 1})
            assert_eq(first, json.loads(os.pread(stuck.fd, 4096, 0)))
            ack("q", "renew", first)
            receiver.assert_idle()
            ack("q", "release", named)
            newer = receiver.take("named")
            assert newer["lease"] > named["lease"]
            assert_errno("ESTALE", ack, "q", "accept", named)
            named = newer
        put("q/ack", "accept t 0 5")
        ack("q", "accept", named)
        ack("q", "release", first)
    broker.kill()
    broker.start()
    with Worker("q") as w:
        assert_eq(2, w.take("stuck")["deliveries"])
        w.assert_idle()
    assert_eq({"delayed": 1}, depth("q"))
