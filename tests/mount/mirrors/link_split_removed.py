#!/usr/bin/env python3
# Removing a link with a split partition warns on the mount that was used, which need not be the
# controller's.
from sites import *

with Site("a") as a, Site("b", 2, gateways=False) as b:
    a.create("t")
    a.any.append("topics/t/0", b"first\n")
    link = b.link(a, "topics=t")
    link.wait_copied(a, "t")
    link.do("failover all")
    a.any.append("topics/t/0", b"stray\n")
    link.wait_state("t", "split")
    (other,) = (node for node in b if node is not b.controller())
    os.rmdir(other.path("links/l"))
    wait_until(lambda: re.search(rb"links/l: .*split.* 1 to 1 of t-0", other.read("errors")))
