#!/usr/bin/env python3
# Two standalone brokers swap roles with reverse, and fail back after a failover. Records that only
# the old primary has are saved before they are cut.
from health import await_clear, await_problem
from kafka_wire import Connection, Transactional, settled
from sites import *


def values(site, name, partition=0):
    return [(record["offset"], record["value"]) for record in site.records(name, partition)]


def permissions(site, name="topics/t"):
    found = os.stat(site.any.path(name))
    return found.st_uid, found.st_gid, found.st_mode & 0o777


def check_reverse():
    a.create("t", 2)
    os.chown(a.any.path("topics/t"), 1234, 2345)
    os.chmod(a.any.path("topics/t"), 0o750)
    a.any.append("topics/t/0", b"0\n1\n2\n")
    os.mkdir(a.any.path("groups/g"), 0o750)
    os.chown(a.any.path("groups/g"), 1234, 2345)
    to_b.wait_copied(a, "t")
    wait_until(lambda: permissions(b) == (1234, 2345, 0o750))
    os.chmod(b.any.path("topics/t"), 0o700)
    to_b.fails("EIO", "needs a running link", "reverse t")
    a.any.append("topics/t/0", b"3\n")

    to_a.do("start")
    to_a.wait(lambda: to_a.head()["source"], "the link has connected")
    producer = Transactional(Connection(a.ports[1]), b"p")
    assert_eq([0, 0], [settled(producer.begin), producer.produce(0, b"open")])
    a.any.append("groups/g/commit", b"t 0 4\n")
    to_b.do("reverse t")
    assert_eq(0o700, permissions(b)[2], "the later change of the mode wins")
    assert producer.commit(), "the open transaction is aborted"
    assert_errno("EROFS", a.any.append, "topics/t/0", b"x\n")
    assert_eq(b"4\n", b.any.read("groups/g/offsets/t/0"))
    assert_eq((1234, 2345, 0o750), permissions(b, "groups/g"))
    b.any.append("topics/t/0", b"4\n")
    to_a.wait_copied(b, "t")
    assert_eq([(i, str(i)) for i in range(5)], values(a, "t"))
    assert_eq(1, to_a.metric("mirror_records_total"), "nothing is copied again")

    # Neither link takes the other's mirror for a conflict, a split or a topic to copy.
    b.create("new")
    to_a.wait_copied(b, "new")
    os.rmdir(b.any.path("topics/new"))
    to_a.wait_state("new", "deleted")
    a.create("later")
    to_b.wait_copied(a, "later")
    assert not b.has("new")
    to_b.wait_state("t", "promoted", "promoted")
    assert_eq(["later"], [row["topic"] for row in to_b.rows() if row["topic"] != "t"])

    to_a.do("reverse t")
    a.any.append("topics/t/1", b"back\n")
    to_b.wait_copied(a, "t")


def split(name):
    """Leaves offsets 2 and 3 with different records in the two clusters."""
    def put(site, *texts):
        site.any.append(f"topics/{name}/0.json",
                        b"".join(b'{"key":"k","value":"%s"}\n' % text for text in texts))
    put(a, b"0", b"1")
    to_b.wait_copied(a, name)
    to_b.do(f"failover {name}")
    put(a, b"a2", b"a3")
    put(b, b"b2", b"b3", b"b4")
    to_b.wait_state(name, "split", *["failed-over"] * (len(a.ends(name)) - 1))


def check_failback(c):
    a.create("f", 2)
    a.create("f.unmirrored")
    chain = c.link(a, "topics=f")
    split("f")
    chain.wait_copied(a, "f")
    chain.do("pause")
    tail = a.records("f")[2:]
    a.any.append("groups/g/commit", b"f 0 4\n")
    to_a.wait(lambda: any("write demote" in row["reason"] for row in to_a.rows("f")), "a hint")
    to_a.do("demote f")
    assert "topic=f state=mirroring saved=2 saved_in=f.unmirrored.2\n" in to_a.read("report")
    assert_eq(tail, [record | {"topic": "f"} for record in a.records("f.unmirrored.2")])
    assert b"retention.ms=-1\n" in a.any.read("topics/f.unmirrored.2/config")
    a.any.append("topics/f.unmirrored.2/1", b"an ordinary topic\n")
    assert_eq(b"2\n", a.any.read("groups/g/offsets/f/0"))
    to_a.wait_copied(b, "f")
    to_b.wait_state("f", "failed-over", "failed-over")
    chain.do("resume")
    chain.wait_state("f", "diverged", "mirroring")
    a.any.restart(kills=True)
    b.any.append("topics/f/0", b"after\n")
    to_a.wait_copied(b, "f")


def check_uncuttable():
    a.create("c", 1, "cleanup.policy=compact")
    split("c")
    before = values(a, "c")
    to_a.fails("ENOTRECOVERABLE", "saved in c.unmirrored, but compaction", "demote c")
    assert_eq((before, before[2:]), (values(a, "c"), values(a, "c.unmirrored")))
    assert_errno("EROFS", a.any.append, "topics/c/0.json", b'{"key":"k","value":"x"}\n')
    os.rmdir(a.any.path("topics/c"))
    to_a.wait_copied(b, "c")


def check_abandon():
    b.create("own")
    a.create("mine")
    to_b.configure(r"topics.exclude=unseen,.*unmirrored.*")
    a.create("unseen")
    to_a.fails("EINVAL", "never mirrored topic unseen", "demote unseen")
    to_b.wait_copied(a, "mine")
    to_a.do("demote all")
    assert not to_a.rows("mine") and not b.has("c.unmirrored")
    to_a.do("demote mine")
    assert "until the source has promoted" in to_a.wait_state("mine", "demoting")[0]["reason"]
    for command in "promote mine", "reverse all":
        to_a.fails("EBUSY", "being demoted", command)
    assert_errno("EROFS", a.any.append, "topics/mine/0", b"x\n")
    await_problem("mirror-demoting", "topics/mine", mount=a.any.mnt)
    to_a.do("failover mine")
    await_clear("mirror-demoting", mount=a.any.mnt)
    assert "writable topics: 1" in to_a.read("report")
    a.any.append("topics/mine/0", b"x\n")
    to_b.wait_copied(a, "mine")
    to_a.do("demote mine")
    a.any.restart()
    # promote fails while the source's gateway is down, so first see the link copy again.
    a.any.append("topics/later/0", b"x\n")
    to_b.wait_copied(a, "later")
    to_b.do("promote mine")
    to_a.wait_state("mine", "mirroring")


with Site("a") as a, Site("b") as b, Site("c") as third:
    to_b = b.link(a, "topics=.*", "groups=g")
    to_a = a.link(b, "topics=.*", starts=False)
    check_reverse()
    check_failback(third)
    check_uncuttable()
    check_abandon()
