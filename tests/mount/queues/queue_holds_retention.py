#!/usr/bin/env python3
# flags: slow timeout=120 follower thin
# The default retention spares unfinished jobs, dead letters and indexed topics. It deletes finished
# jobs, and a topic's own retention.ms deletes unfinished ones too.
from health import await_clear, await_problem
from queues import *


def is_empty(name):
    return not re.search(rb" start=(\d+) .*\bend=(?!\1\b)", read(f"{name}/status"))


def await_retention():
    """Returns once a record that is newer than all others has expired, twice."""
    for _ in range(2):
        append("clock/0", b"tick\n")
        wait_until(lambda: is_empty("clock"), 30)


allow_log("retention deleted 1 unacknowledged records")
with Broker("--set", "log.retention.ms=1000", "--set",
            "log.retention.check.interval.ms=50") as broker:
    for name in "t", "empty", "clock", "chosen":
        make_topic(name)
    make_topic("names", 1, "key.index=true")
    # As an editor does, write the whole listing back.
    configure("t", *read("t/config").decode().split())
    make_queue("q")
    make_queue("r", "dlq=chosen")
    with Worker("q", "empty", "holder=h") as w:
        w.assert_idle()
    with Worker("q", request="holder=h") as w, Worker("r", request="holder=h") as other:
        await_retention()
        append("t/0", b"bad\nwaiting\n")
        ack("q", "reject", w.take("bad"))
        ack("r", "reject", other.take("bad"))
        ack("r", "accept", other.take("waiting"))
    broker.restart()
    append("empty/0", b"first\n")
    append("names/keys/admin/all@0", b"anna\n")
    await_retention()
    assert_eq((b"bad\nwaiting\n", b"first\n"), (read("t/all"), read("empty/all")))
    assert_eq((b"bad\n", b"bad\n"), (read("q.dlq/all"), read("chosen/all")))
    assert_eq(b"anna\n", read("names/keys/admin/all"))
    for name in "names", "q.dlq":
        assert b"retention.ms=-1" in read(f"{name}/config").split(), name

    configure("empty", "retention.ms=1000")
    wait_until(lambda: is_empty("empty"), 30)
    await_problem("queue-holds-retention", "groups/q", "topics/t/0 from offset 1 on")
    with Worker("q", request="holder=h") as w:
        ack("q", "accept", w.take("waiting"))
    wait_until(lambda: is_empty("t"), 30)
    await_clear("queue-holds-retention")

with Broker():
    make_topic("foreign")
    os.chmod(topic("foreign"), 0o755)
    append("foreign/0", b"job\n")
    make_queue("reader")
    append("../groups/reader/seek", b"foreign 0 0\n")
    os.chown(MNT + "/groups/reader", 1001, 1001)
    await_problem("queue-unprotected", "groups/reader", "unfinished jobs of topics/foreign")
    append("../cluster/acls", b"allow User:1001 write topic foreign\n")
    await_clear("queue-unprotected")
