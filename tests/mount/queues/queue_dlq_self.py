#!/usr/bin/env python3
# flags: slow
# A queue does not write a dead letter to the record's own topic, where it would fail again without
# end. The record is kept until dlq names another topic.
from queues import *

with Broker():
    make_topic("t", 1)
    append("t/0", b"bad\n")
    make_queue("q", "dlq=t")
    with Worker("q") as worker:
        record = worker.take("bad")
        assert_errno("EINVAL", ack, "q", "reject", record)
        with open(f"{MNT}/errors", encoding="utf-8") as errors:
            assert "set dlq to another topic" in errors.read()
        worker.assert_idle()
        assert_eq(b"bad\n", read("t/0"))

        put("q/config", "dlq=aside\n")
        wait_until(lambda: committed("q", "t") == 1, what="the dead letter")
        assert_eq(b"bad\n", read("aside/0"))
