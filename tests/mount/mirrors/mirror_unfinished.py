#!/usr/bin/env python3
# flags: slow timeout=120
# A topicfs cluster shows the offsets of a commit whose records still wait for a broker. A link does
# not copy those offsets before the records.
from sites import *

allow_log("not fully written to out; retrying")

with Site("a", 3, "--set", "request.timeout.ms=1500") as a, Site("b") as b:
    node = a[1]
    a.create("in")
    a.create("out", 3, "replication.factor=1")
    node.append("topics/in/0", b"input\n")
    os.mkdir(node.path("groups/g"))
    node.append("groups/g/config", b"commit=manual\n")
    node.append("groups/g/commit", b"in 0 0\n")
    a.wait_in_sync("__consumer_offsets")
    owner = int(re.search(rb"topic=__consumer_offsets partition=0 leader=(\d+)",
                          node.read("cluster/partitions"))[1])
    node, away = a[owner], next(other for other in a if other.number != owner)
    partition = [part["leader"] for part in node.status("out")].index(str(away.number))
    # The link leaves out the output, so that only the commit can hold up the offsets.
    link = b.link(f"127.0.0.1:{a.ports[owner]}", "topics=in", "groups=g", "promote.timeout.ms=1000")
    link.wait(lambda: os.path.exists(b.any.path("groups/g/offsets/in/0")), "the group is copied")

    os.mkdir(node.path("transactions/w"))
    with open(node.path("transactions/w/control"), "r+b", buffering=0) as control:
        control.write(b"begin\n")
        node.append(f"transactions/w/topics/out/{partition}", b"output\n")
        node.append("transactions/w/offsets/g", b"in 0 1\n")
        away.kill()
        control.write(b"commit\n")
    assert_eq(b"1\n", node.read("groups/g/offsets/in/0"))
    link.fails("EHOSTUNREACH", "a commit that the source has not finished", "promote in")
    assert_eq(b"0\n", b.any.read("groups/g/offsets/in/0"))
    away.start()
    link.wait(lambda: b.any.read("groups/g/offsets/in/0") == b"1\n", "the offsets follow", 60)
