#!/usr/bin/env python3
# A mirror inherits the default retention if its source does, so that a failover keeps unfinished
# jobs.
from sites import *

OPTIONS = ("--set", "log.retention.ms=1000", "--set", "log.retention.check.interval.ms=50")


def await_retention(site):
    for _ in range(2):
        site.any.append("topics/clock/0", b"tick\n")
        wait_until(lambda: int(site.any.status("clock")[0]["start"]) == site.ends("clock")[0], 30)


with Site("a", 1, *OPTIONS) as a, Site("b", 1, *OPTIONS) as b:
    source, mirror = a.any, b.any
    b.create("clock")
    a.create("jobs")
    a.create("reset", 1, "retention.ms=3600000")
    os.mkdir(source.path("groups/q"))
    source.append("groups/q/config", b"mode=queue\n")
    for name in "jobs", "reset":
        source.append("groups/q/seek", f"{name} 0 0\n".encode())
    link = b.link(a, "topics=jobs,reset", "groups=q")
    for name in "jobs", "reset":
        link.wait(lambda n=name: os.path.exists(mirror.path(f"groups/q/offsets/{n}/0")),
                  "the queue")
        source.append(f"topics/{name}/0", b"job\n")
    source.append("topics/reset/config", b"retention.ms=\n")
    link.wait(lambda: b"retention.ms=1000" in mirror.read("topics/reset/config").split(),
              "the reset")
    link.wait_ends("jobs", [1])
    link.wait_ends("reset", [1])
    link.do("failover all")
    await_retention(b)
    assert_eq([b"job\n"] * 2, [mirror.read(f"topics/{name}/all") for name in ("jobs", "reset")])
