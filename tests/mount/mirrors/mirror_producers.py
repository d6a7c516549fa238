#!/usr/bin/env python3
# After a failover, a resumable producer fails until it is given its position, and then stores each
# line once. The same applies after a failback, when its old size is wrong.
from sites import *

LINES = [b"line %d\n" % i for i in range(6)]


def size(site, name):
    return os.stat(site.any.path(f"topics/t/producers/{name}")).st_size


def ship(site, name, lines):
    """Like cp."""
    with open(site.any.path(f"topics/t/producers/{name}"), "wb") as f:
        f.write(b"".join(lines))


def start(site, name, lines):
    site.any.append(f"topics/t/producers/{name}@control", b"start %d\n" % len(b"".join(lines)))


def assert_unplaced(site, name):
    assert_errno("EPERM", ship, site, name, LINES)
    wait_until(lambda: any(f'"start BYTES" to {name}@control'.encode() in node.read("errors")
                           for node in site))
    assert_eq(0, size(site, name))


def assert_stored(site, cnt):
    assert_eq(b"".join(LINES[:cnt]), site.any.read("topics/t/0"))


def restart(site):
    for node in site:
        node.kill()
    for node in site:
        node.start()
    for node in site:
        node.wait_ready()
    site.wait_gateways()


with Site("a") as a, Site("b", 3) as b:
    a.create("t")
    to_b, to_a = b.link(a, "topics=t"), a.link(b, "topics=t")
    ship(a, "p", LINES[:2])
    to_b.wait_copied(a, "t")

    # The mirror lags by one line.
    to_b.do("pause")
    ship(a, "p", LINES[:3])
    to_b.do("failover t")
    to_b.do("resume")
    assert_unplaced(b, "p")
    assert_errno("EINVAL", b.any.append, "topics/t/producers/p@control", b"start -1\n")
    for _ in range(2):
        start(b, "p", LINES[:2])
    assert_errno("EEXIST", start, b, "p", [])
    ship(b, "p", LINES[:4])
    assert_stored(b, 4)

    # The producer on the old primary has three lines, and the topic will have four.
    to_a.do("demote t")
    to_a.wait_copied(b, "t")
    assert_errno("EROFS", ship, a, "p", LINES)
    to_a.do("reverse t")
    assert_eq(len(b"".join(LINES[:4])), size(b, "p"))
    assert_unplaced(a, "p")
    start(a, "p", LINES[:4])
    restart(a)
    ship(a, "p", LINES[:5])
    assert_stored(a, 5)

    # The setting admits new producers only, and lasts until the next demotion.
    assert_unplaced(a, "new")
    a.any.append("topics/t/config", b"resumable.start=zero\n")
    ship(a, "new", [])
    to_b.do("reverse t")
    b.any.append("topics/t/config", b"resumable.start=zero\n")
    assert_unplaced(b, "p")
    start(b, "p", LINES[:5])
    restart(b)
    ship(b, "p", LINES)
    assert_stored(b, 6)
    to_a.do("reverse t")
    assert_unplaced(a, "p")
    assert_unplaced(a, "other.json")
    start(a, "other.json", [b'{"value":"old"}\n'])
    ship(a, "other.json", [b'{"value":"old"}\n{"value":"new"}\n'])
    assert_eq(b"".join(LINES) + b"new\n", a.any.read("topics/t/0"))
