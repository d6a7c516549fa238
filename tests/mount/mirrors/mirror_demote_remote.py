#!/usr/bin/env python3
# flags: slow timeout=120
# A mount without replicas reads from the followers too, which drop a demoted topic's tail after
# their leader. The mount must end up with the new end offsets and the new records.
from concurrent.futures import ThreadPoolExecutor

from sites import *

PARTITIONS = range(24)


def append_all(site, lines):
    for partition in PARTITIONS:
        site.any.append(f"topics/t/{partition}", lines)


def ends(node):
    return [int(part["end"]) for part in node.status("t")]


def prefer_followers():
    """The mount's second request in each epoch goes to the first replica of the list."""
    for part in b.any.status("t"):
        order = sorted(part["replicas"].split(","), key=part["leader"].__eq__)
        b.any.append("cluster/control",
                     f"reassign t {part['partition']} {','.join(order)}\n".encode())
    wait_until(lambda: all(part["replicas"].endswith(part["leader"])
                           for part in b.any.status("t")), 30, "the leaders are listed last")


with Site("a") as a, Site("b", 3, "--set", "auto.leader.rebalance.enable=false") as b, \
        Mount("m", [node.port for node in b]) as mount, ThreadPoolExecutor() as pool:
    b.create("t", len(PARTITIONS))
    append_all(b, b"shared\n")
    to_a, to_b = a.link(b, "topics=t"), b.link(a, "topics=t")
    to_a.wait_copied(b, "t")
    to_b.wait(lambda: to_b.head()["source"], "the link has connected")
    to_a.do("failover t")
    append_all(a, b"new\n")
    append_all(b, b"tail\n" * 5)
    prefer_followers()
    wait_until(lambda: set(ends(mount)) == {6}, 20, "the mount shows the tails")

    # Reading the status keeps the mount's watches active.
    command = pool.submit(to_b.do, "demote t")
    wait_until(lambda: ends(mount) and command.done(), 60, "the topic is demoted")
    command.result()
    to_b.wait_copied(a, "t")
    wait_until(lambda: ends(mount) == a.ends("t"), 20, "the mount shows the new end offsets")
    for number in PARTITIONS:
        assert_eq(b"shared\nnew\n", mount.read(f"topics/t/{number}"), f"partition {number}")
