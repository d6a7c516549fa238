#!/usr/bin/env python3
# flags: slow timeout=120
# A topic was compacted until shortly before its demotion, but only its followers got round to it.
# They have removed a key's value because of the tail, and must get it back from their leader.
from sites import *

COMPACTED = ("cleanup.policy=compact", "max.compaction.lag.ms=1", "segment.ms=1",
             "min.cleanable.dirty.ratio=0")


def put(key, value):
    b[1].append(f"topics/t/by-key/{key}", value.encode() + b"\n")


def values(node):
    with contextlib.suppress(OSError):
        return node.read("topics/t/0@earliest..latest").decode().split()
    return None


def partition():
    return b[1].status("t")[0]


# A replica compacts a segment two request timeouts after it was closed.
b = Site("b", 3, "--set", "auto.leader.rebalance.enable=false", "--set", "request.timeout.ms=3000")
for node in b:
    node.argv += ["--set", f"log.cleaner.backoff.ms={3600000 if node.number == 1 else 10}"]

with Site("a") as a, b:
    b.create("t", 1, *COMPACTED)
    b[1].append("cluster/control", b"reassign t 0 1,2,3\n")
    wait_until(lambda: b[1].append("cluster/control", b"prefer t\n") or
               partition()["leader"] == "1", 20, "the first broker leads")
    put("anna", "Berlin")
    to_a, to_b = a.link(b, "topics=t"), b.link(a, "topics=t")
    to_a.wait_copied(b, "t")
    to_b.wait(lambda: to_b.head()["source"], "the link has connected")
    to_a.do("failover t")
    put("anna", "Rome")
    # Further records close the segment.
    wait_until(lambda: put("carl", "Bern") or
               all((values(b[number]) or [""])[0] == "Rome" for number in (2, 3)), 20,
               "the followers have compacted")
    assert_eq(["Berlin", "Rome"], values(b[1])[:2])
    for site in a, b:
        site.any.append("topics/t/config", b"cleanup.policy=delete\n")

    to_b.do("demote t")
    a.any.append("topics/t/by-key/ben", b"Oslo\n")
    wait_until(lambda: all("Oslo" in (values(node) or ()) for node in b), 40,
               "all replicas follow the source")
    for node in b:
        assert_eq(["Berlin", "Oslo"], values(node), f"the records of broker {node.number}")
