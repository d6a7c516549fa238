#!/usr/bin/env python3
# A group's offsets are copied only after the records that it has written, without their epochs, and
# never over those of local members or of a promoted topic.
from kafka_group_client import GroupClient, assignment, subscription
from kafka_wire import Transactional
from sites import *


def offset(name, topic_name="in"):
    with contextlib.suppress(FileNotFoundError):
        return int((mirror.read(f"groups/{name}/offsets/{topic_name}/0") or b"-1").split()[0])
    return -1


def wait_offset(name, wanted):
    link.wait(lambda: offset(name) == wanted, f"{name} is at {wanted}")


def commit(name, number):
    assert_eq([0], there.commit(name, "in", (0, number, -1, "")))


def wait_runs():
    """Waits until a whole run of the steward has started and ended."""
    for _ in range(2):
        number = offset("clock") + 1
        commit("clock", number)
        wait_offset("clock", number)


def check_fields():
    epoch = int(source.status("in")[0]["epoch"])
    for name in "g", "my group/1", "skipped":
        assert_eq([0], there.commit(name, "in", (0, 3, epoch, "note")))
    assert_eq([0], there.commit("g", "other", (0, 1, -1, "")))
    commit("ahead", 5000)
    wait_runs()
    for name in "g", "my group/1":
        assert_eq([(0, 3, -1, "note")], here.fetch(name))
    assert_eq([(0, 5000, -1, "")], here.fetch("ahead"))
    assert "skipped" not in here.listed()
    assert_eq(0o750, os.stat(mirror.path("groups/g")).st_mode & 0o777, "the source's mode")
    commit("g", 2)
    wait_offset("g", 2)
    assert link.head()["offsets_age_seconds"]


def check_output_first():
    link.do("pause t")
    link.wait_state("t", "paused")
    producer = Transactional(GroupClient(a.ports[1]), b"job")
    assert_eq([0, 0], [producer.begin(), producer.produce(0, b"result")])
    assert_eq([0], there.commit_in(producer, "g", "in", (0, 10, -1, "")))
    assert_eq(0, producer.commit())
    link.wait(lambda: "offsets wait, because t-0 is paused" in link.head()["reason"], "it waits")
    assert_eq(2, offset("g"))
    link.fails("EBUSY", "offsets wait, because t-0 is paused", "promote in")
    link.do("resume t")
    wait_offset("g", 10)
    assert_eq(b"result\n", mirror.read("topics/t/0"))

    assert_eq([0, 0], [producer.begin(), producer.produce(1, b"aborted")])
    assert_eq([0], there.commit_in(producer, "g", "in", (0, 20, -1, "")))
    link.configure("request.timeout.ms=500")
    link.wait(lambda: "open transaction" in link.head()["reason"], "it names the transaction")
    wait_runs()
    link.configure("request.timeout.ms=")
    assert_eq(0, producer.abort())
    wait_runs()
    assert_eq(10, offset("g"))
    link.wait(lambda: not link.head()["reason"], "the warning ends")


def check_reported_once():
    """The source's end moves, but the reason for the wait stays the same."""
    def report_cnt():
        return mirror.read("errors").count(b"status: the group offsets wait")

    def has_grown():
        source.append("topics/t/0", b"more\n")
        return float(link.head()["offsets_age_seconds"]) > 2

    before = report_cnt()
    link.do("pause t")
    link.wait_state("t", "paused")
    source.append("topics/t/0", b"more\n")
    commit("g", 11)
    link.wait(lambda: report_cnt() > before and has_grown(), "several runs have failed")
    assert_eq(before + 1, report_cnt())
    link.do("resume t")
    commit("g", 10)
    wait_runs()


def check_queues():
    for node, name in (source, "q"), (source, "mixed"), (mirror, "mixed"):
        os.mkdir(node.path(f"groups/{name}"))
    mirror.append("groups/mixed/offsets/in/0", b"1\n")
    for name in "q", "mixed":
        source.append(f"groups/{name}/config", b"mode=queue\n")
        source.append(f"groups/{name}/seek", b"in 0 7\n")
    wait_offset("q", 7)
    assert b"mode=queue\n" in mirror.read("groups/q/config")
    source.append("groups/q/seek", b"in 0 9\n")
    wait_offset("q", 9)
    link.wait(lambda: "group mixed: the local group is not a queue" in link.head()["reason"],
              "it names the group")
    link.fails("EMEDIUMTYPE", "group mixed", "promote all")
    link.configure("groups.exclude=skipped,mixed")
    with opened(mirror.path("groups/q/topics/in@commit=next-read"), os.O_RDONLY) as fd:
        assert os.read(fd, 4096).startswith(b"9\n")


def check_members():
    member = here.lead("g", subscription(["in"]), assignment(["in"]))
    assert_eq([0], here.commit("g", "in", (0, 50, -1, ""), **member))
    with opened(mirror.path("groups/ahead/topics/in"), os.O_RDONLY | os.O_NONBLOCK):
        before = offset("ahead")
        commit("g", 30)
        commit("ahead", 30)
        wait_runs()
        assert_eq([50, before], [offset("g"), offset("ahead")])

    # The last commit arrives with promote alone.
    link.configure("sync.interval.ms=3600000")
    wait_offset("ahead", 30)
    commit("last", 99)
    link.fails("EBUSY", "group g has members in this cluster", "promote in")
    assert_errno("EROFS", mirror.append, "topics/in/0", b"x\n")
    link.configure("groups.exclude=skipped,mixed,g")
    commit("last", 98)
    link.do("promote in")
    assert_eq([98, 50], [offset("last"), offset("g")])
    commit("last", 1)
    assert_eq([0], there.commit("last", "t", (0, 1, -1, "")))
    link.configure("sync.interval.ms=50")
    link.wait(lambda: offset("last", "t") == 1, "the offset in the other topic arrives")
    assert_eq(98, offset("last"))


with Site("a") as a, Site("b") as b:
    source, mirror = a.any, b.any
    for each in "in", "t", "other":
        a.create(each)
    for each in "in", "other":
        source.append(f"topics/{each}/0", b"".join(b"%d\n" % i for i in range(100)))
    os.mkdir(source.path("groups/g"), 0o750)
    link = b.link(a, "topics=in,t", "groups=.*", "groups.exclude=skipped")
    link.wait_copied(a, "in", "t")
    there, here = GroupClient(a.ports[1]), GroupClient(b.ports[1])
    check_fields()
    check_output_first()
    check_reported_once()
    check_queues()
    check_members()
