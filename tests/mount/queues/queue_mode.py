#!/usr/bin/env python3
# flags: follower remote thin
# A group becomes a queue and back, and each kind rejects the requests of the other. seek, retention
# and auto.offset.reset move a queue's start.
from queues import *


def is_empty(name):
    return not shares(name)


def the_committed_offset_is_the_start():
    make_group("g")
    assert "mode" not in get("g/config") and "ack" not in os.listdir(group("g"))
    put("g/commit", "t 0 1")
    assert_errno("EMEDIUMTYPE", put, "g/ack", "accept t 0 1")
    assert_errno("EMEDIUMTYPE", put, "g/receive", "topic=t")
    with Worker("g"):
        assert_errno("EBUSY", put, "g/config", "mode=queue")
    wait_until(lambda: is_empty("g"))
    put("g/config", "mode=queue")
    assert "mode=queue\n" in get("g/config") and "ack" in os.listdir(group("g"))
    wait_until(lambda: "mode" in state("g"))
    for file, line in (("join", "topics=t"), ("join", "exclusive=yes"), ("commit", "t 0 2"),
                       ("offsets/t/0", "2")):
        assert_errno("EMEDIUMTYPE", put, "g/" + file, line)
    with Worker("g") as stuck, Worker("g") as w:
        stuck.take("1")
        ack("g", "accept", w.take("2"))
        for file, line in (("config", "mode=group"), ("seek", "t earliest")):
            assert_errno("EBUSY", put, "g/" + file, line)
        assert_errno("EBUSY", os.rmdir, group("g"))
    wait_until(lambda: is_empty("g"))
    put("g/config", "mode=group")
    wait_until(lambda: "mode" not in state("g"))
    with Worker("g") as w:
        assert_eq(["1", "2", "3"], [r["value"] for r in w.read()])


def seek_discards_leases_and_acknowledgments():
    make_queue("q")
    with Worker("q", request="records=2") as w:
        first, second = w.read()
        ack("q", "accept", second)
        put("q/seek", "t earliest")
        assert_errno("ESTALE", ack, "q", "accept", first)
        assert_eq([(0, 1), (1, 1)], [(r["offset"], r["deliveries"]) for r in w.read()])


def rule_1_loss_to_retention_is_reported_once():
    with open(MNT + "/cluster/control", "w", encoding="utf-8") as f:
        f.write("delete-records t 0 3\n")
    wait_until(lambda: lag("q")[0]["LAG"] == "1")
    with Worker("q") as w:
        assert_errno("ESTALE", w.read)
        w.take("3")
    assert_errors_line("ESTALE .*retention deleted 1 unacknowledged records of t 0")


def latest_starts_at_the_first_worker():
    make_queue("new", "auto.offset.reset=latest")
    Worker("new").close()
    append("t/0", b"4\n")
    with Worker("new") as w:
        w.take("4")


with Broker():
    make_topic("t")
    append("t/0", b"0\n1\n2\n3\n")
    the_committed_offset_is_the_start()
    seek_discards_leases_and_acknowledgments()
    rule_1_loss_to_retention_is_reported_once()
    latest_starts_at_the_first_worker()
