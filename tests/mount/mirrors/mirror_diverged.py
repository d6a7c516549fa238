#!/usr/bin/env python3
# flags: slow
# A mirror stops for good if an unclean election at the source has lost its records. The source's
# epochs, which are far above the local one, do not become local epochs.
from sites import *

with Site("a", 3) as a, Site("b") as b:
    a.create("t", 1, "replication.factor=2", "min.insync.replicas=1")
    replicas = [a[int(n)] for n in a.any.status("t")[0]["replicas"].split(",")]
    third = next(node for node in a if node not in replicas)
    for i in range(20):
        a.wait_in_sync("t", 2)
        first, second = replicas = replicas[::-1]
        third.append("cluster/control", f"reassign t 0 {first.number},{second.number}\n".encode())
        third.append("cluster/control", b"elect t\n")
        third.append("topics/t/0", b"%d\n" % i)
    link = b.link(a, "topics=t")
    link.wait_copied(a, "t")
    assert int(third.status("t")[0]["epoch"]) > 20 > 2 * int(b.any.status("t")[0]["epoch"])

    second.stop()
    third.append("topics/t/0", b"lost\n" * 3)
    link.wait_ends("t", [23])
    first.kill()
    second.start()
    second.wait_ready()
    wait_until(lambda: third.status("t")[0]["leader"] == "0", 20)
    third.append("cluster/control", b"elect t\n")
    third.append("topics/t/0", b"other\n" * 10)
    assert_eq([30], [int(part["end"]) for part in second.status("t")])
    link.wait(lambda: "from offset 20 on" in link.rows("t")[0]["reason"], "it has diverged")

    # The source can no longer show where the logs differ.
    third.append("cluster/control", b"delete-records t 0 23\n")
    b.any.restart()
    link.wait_state("t", "diverged")
    link.fails("EBUSY", "diverged", "promote t")
    link.do("failover t")
    assert b.any.read("topics/t/0").endswith(b"19\n" + b"lost\n" * 3)
