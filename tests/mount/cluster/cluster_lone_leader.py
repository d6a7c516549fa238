#!/usr/bin/env python3
# flags: slow timeout=120
# A new leader with fewer than min.insync.replicas cannot confirm that its newest records are
# committed. If it shows an older end, it must report the partition as stale.
from three import *

with Cluster("--set", "broker.session.timeout.ms=1500") as cluster:
    one, two, three = cluster
    one.append("cluster/control", b"create t replication.factor=2\n")
    one.append("cluster/control", b"reassign t 0 2,3\n")
    wait_until(lambda: [(p["replicas"], p["isr"]) for p in one.status("t")] == [("2,3", "2,3")], 20)
    one.append("topics/t/0", b"acknowledged\n")
    kill_together(three, two)
    three.start()
    three.wait_ready()

    def is_reported():
        part = three.status("t")[0]
        return part["leader"] == "3" and (part["end"] == "1" or part.get("state") == "stale")

    wait_until(lambda: three.status("t")[0]["leader"] == "3", 20, "broker 3 leads")
    wait_until(lambda: b"id=2 address=127.0.0.1:%d state=down" % two.port
               in three.read("cluster/brokers"), 20, "broker 2 is down")
    assert is_reported(), three.status("t")
    two.start()
    two.wait_ready()
    wait_until(lambda: "state" not in three.status("t")[0], 20, "the partition is online")
    assert_eq(b"acknowledged\n", three.read("topics/t/0"))
