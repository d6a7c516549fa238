#!/usr/bin/env python3
# flags: quick follower remote thin=quick
# A queue's streams lease single records. The read position, the commit mode and the end of a worker
# decide what is accepted. Waiting workers are served in turn.
from queues import *


def rule_1_a_record_has_one_lease_and_survives_its_worker():
    append("t/0", b"a\nb\n")
    with Worker("q") as other:
        with Worker("q") as first:
            a = first.take("a")
            other.take("b")
            assert_eq({"leased": 2}, depth("q"))
            assert_eq([{}, {}], list(shares("q").values()))
            other.assert_idle()
        again = other.take("a")
        assert_eq((1, 2), (a["deliveries"], again["deliveries"]))
        assert a["lease"] != again["lease"]
        (lease,) = json.loads(get("q/members/self"))["leases"]
        assert lease.pop("age_ms") >= 0
        assert_eq({k: again[k] for k in ("topic", "partition", "offset", "deliveries", "lease")},
                  lease)
        assert_eq(0, committed("q", "t"))
        other.assert_idle()
        assert_eq(2, committed("q", "t"))


def a_read_accepts_only_what_ends_before_it():
    put("q/config", "max.poll.records=100")
    append("t/0", b"1\n2\n3\n4\n")
    for shell, lines in (("bash", b"1\n2\n"), ("dash", b"2\n3\n")):
        loop = '{ read -r a; read -r b; echo "$a"; echo "$b"; } < "$0"'
        assert_eq(lines, run(shell, "-c", loop, group("q/topics/t")))
        wait_until(lambda: not shares("q"))
    with opened(group("q/topics/t"), os.O_RDONLY) as fd:
        assert_eq(b"3\n4\n", os.pread(fd, 100, 0))
        assert_eq(b"3\n4\n", os.pread(fd, 100, 0))
        assert_eq(b"\n4\n", os.pread(fd, 100, 1))
        assert_eq({"leased": 2}, depth("q"))
        assert_eq(b"4\n", os.pread(fd, 100, 2))
        assert_eq({"leased": 1}, depth("q"))
        assert_errno("ESPIPE", os.pread, fd, 100, 5)
        put("q/ack", "accept t 0 5")
    put("q/config", "max.poll.records=")


def commit_modes():
    append("t/0", b"once\nmanual\nlast\n")
    put("q/config", "commit=on-read")
    with Worker("q") as w:
        w.take("once")
    put("q/config", "commit=manual")
    with Worker("q") as w:
        w.take("manual")
        w.take("last")
        w.assert_idle()
        assert_eq({"leased": 2}, depth("q"))
        put("q/ack", "accept t 0 7..9")
    put("q/config", "commit=next-read")


def large_and_empty_records():
    append("t/0", b"x" * 10 + b"\n\nz\n")
    with opened(group("q/topics/t.msg"), os.O_RDONLY) as fd:
        assert_errno("EMSGSIZE", os.read, fd, 9)
        assert_eq({"available": 3}, depth("q"))
        assert_eq(b"x" * 10, os.read(fd, 10))
        assert_errno("ENODATA", os.read, fd, 10)
        assert_eq(b"z", os.read(fd, 10))
        put("q/ack", "accept t 0 11")
    assert_eq({}, depth("q"))


def rule_7_waiting_workers_take_turns():
    workers = [Worker("q") for _ in range(3)]
    with contextlib.ExitStack() as stack:
        children = []
        for w in workers:
            stack.enter_context(w)
            children.append(stack.enter_context(Child(w.take)))
            wait_until(children[-1].is_waiting)
            state("q")  # a forwarded read has reached the coordinator
        for i, child in enumerate(children):
            append("t/0", b"%d\n" % i)
            record = child.result()
            assert_eq(str(i), record["value"])
            ack("q", "accept", record)


def topics_come_and_go():
    with Worker("q", "later") as w:
        w.assert_idle()
        make_topic("later")
        append("later/0", b"old\n")
        assert w.is_readable(10000)
        w.take("old")
        configure("later", "num.partitions=2")
        append("later/1", b"grown\n")
        w.take("grown")
        os.rmdir(topic("later"))
        assert_errno("ESTALE", w.read)
        make_topic("later")
        append("later/0", b"new\n")
        assert_eq(1, w.take("new")["deliveries"])


with Broker():
    make_topic("t")
    make_queue("q")
    rule_1_a_record_has_one_lease_and_survives_its_worker()
    a_read_accepts_only_what_ends_before_it()
    commit_modes()
    large_and_empty_records()
    rule_7_waiting_workers_take_turns()
    topics_come_and_go()
