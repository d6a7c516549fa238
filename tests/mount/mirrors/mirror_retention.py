#!/usr/bin/env python3
# A mirror keeps the keys, jobs and dead letters that its source's default retention spares, also
# when it becomes writable, and whatever the two defaults are.
import pathlib

from sites import *

SPARED = ("idx", "jobs", "reset", "dead")


def defaults(retention_ms):
    return ("--set", f"log.retention.ms={retention_ms}",
            "--set", "log.retention.check.interval.ms=50")


def await_retention(site):
    """Waits until a record that is newer than all others has outlived both defaults."""
    site.any.append("topics/clock/0", b"tick\n")
    wait_until(lambda: int(site.any.status("clock")[0]["start"]) == site.ends("clock")[0], 30)


def make_queue(node, name, *topic_names):
    os.mkdir(node.path(f"groups/{name}"))
    node.append(f"groups/{name}/config", b"mode=queue\n")
    for topic_name in topic_names:
        node.append(f"groups/{name}/seek", f"{topic_name} 0 0\n".encode())


def age_limit(site, name):
    return int(re.search(rb"(?m)^retention\.ms=(.*)", site.any.read(f"topics/{name}/config"))[1])


def spared_records(a, b, command, *settings):
    b.create("clock", 1, "retention.ms=1200")
    a.any.append("topics/reset/config", b"retention.ms=3600000\n")
    link = b.link(a, "topics=" + ",".join(SPARED), *settings)
    link.wait_copied(a, *SPARED)
    assert_eq(3600000, age_limit(b, "reset"))
    a.any.append("topics/reset/config", b"retention.ms=\n")
    link.wait(lambda: age_limit(b, "reset") != 3600000, "the reset")
    link.do("check")
    report = link.read("report")
    link.do(command)
    await_retention(b)
    for site in a, b:
        assert_eq(dict.fromkeys(SPARED, 1), {name: len(site.records(name)) for name in SPARED})
    assert_errno("EEXIST", b.any.append, "topics/idx/keys/k/all@0", b"ben\n")
    assert "retention.ms=1000 of topic jobs; the mirror gets retention.ms=-1\n" in report, report
    assert "of topic idx" not in report, report


def losses_count_once(a, b):
    """The source's queue waits at a job that the mirror has deleted. Offsets are still copied."""
    def lost():
        b.any.read("groups/q/lag")
        return sum(map(int, re.findall(rb'queue_lost_records_total{group="q",topic="jobs".* (\d+)',
                                       b.any.read("metrics"))))

    link = b.link(a, "topics=jobs,idx", "groups=q,g", "topic.retention.ms=1000")
    link.wait(lambda: os.path.exists(b.any.path("groups/q/offsets/jobs/0")) and lost(), "the loss")
    os.mkdir(a.any.path("groups/g"))
    for offset in 1, 0, 1:
        a.any.append("groups/g/seek", f"idx 0 {offset}\n".encode())
        link.wait(lambda o=offset: os.path.exists(path := b.any.path("groups/g/offsets/idx/0")) and
                  pathlib.Path(path).read_text().strip() == str(o), "the offset")
        assert_eq(1, lost())


with Site("a", 1, *defaults(1000)) as source:
    source.create("idx", 1, "key.index=true")
    for topic_name in SPARED[1:]:
        source.create(topic_name)
    make_queue(source.any, "q", "jobs", "reset")
    source.any.append("groups/q/config", b"dlq=dead\n")
    source.any.append("topics/idx/keys/k/all@0", b"anna\n")
    for topic_name in SPARED[1:]:
        source.any.append(f"topics/{topic_name}/0", b"job\n")
    with Site("equal", 1, *defaults(1000)) as mirror:
        spared_records(source, mirror, "failover all", "groups=q")
    with Site("shorter", 1, *defaults(100)) as mirror:
        spared_records(source, mirror, "promote all")
    with Site("longer", 1, *defaults(1100)) as mirror:
        spared_records(source, mirror, "promote all", "groups=q")
    with Site("lossy", 1, *defaults(1000)) as mirror:
        losses_count_once(source, mirror)
