#!/usr/bin/env python3
# flags: slow timeout=120
# The offsets of many groups reach three coordinators, also when the steward's broker is killed.
from sites import *

NAMES = [f"g{i}" for i in range(100)]


def commit(base):
    for i, name in enumerate(NAMES):
        a.any.append(f"groups/{name}/commit", b"t 0 %d\nt 1 %d\n" % (base + i, base))


def has_offsets(base):
    with contextlib.suppress(FileNotFoundError):
        return all([b.any.read(f"groups/{name}/offsets/t/{p}") for p in (0, 1)]
                   == [b"%d\n" % (base + i), b"%d\n" % base] for i, name in enumerate(NAMES))
    return False


with Site("a", 3) as a, Site("b", 3) as b:
    for site in a, b:
        site.any.append("cluster/control", b"spread\n")
    for site in a, b:
        wait_until(lambda: b"spread" not in site.any.read("cluster/control") and len(
            {part["leader"] for part in site.any.status("__consumer_offsets")}) == 3, 30)
    a.create("t", 2)
    for partition in 0, 1:
        a.any.append(f"topics/t/{partition}", b"x\n" * 500)
    for each in NAMES:
        os.mkdir(a.any.path(f"groups/{each}"))
    commit(1)
    link = b.link(a, "topics=t", "groups=.*")
    link.wait(lambda: has_offsets(1), "the first offsets", 40)
    commit(100)
    b.controller().kill()
    link.wait(lambda: has_offsets(100), "the offsets after the kill", 40)
    commit(200)
    link.do("promote all")
    assert has_offsets(200)
