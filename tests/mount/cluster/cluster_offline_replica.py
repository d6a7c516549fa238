#!/usr/bin/env python3
# flags: slow
# A broker whose replica of an offline partition is incomplete never presents it as the whole file.
from three import *
from families import family
from web import *

cluster = Cluster("--set", "broker.session.timeout.ms=1500")
one, two, three = cluster
with cluster:
    one.append("cluster/control", b"create t replication.factor=2 min.insync.replicas=1\n")
    one.append("cluster/control", b"reassign t 0 3,2\n")
    wait_until(lambda: one.status("t")[0]["replicas"] == "3,2", 20)
    cluster.wait_in_sync("t", 2)
    one.append("topics/t/0", b"old\n")
    os.mkdir(one.path("groups/g"))
    cluster.wait_in_sync("__consumer_offsets")
    cluster.converge("t")
    two.stop()
    wait_until(lambda: one.status("t")[0]["isr"] == "3", 20)
    one.append("topics/t/0", b"new\n")
    three.kill()
    two.argv += ["--set", "request.timeout.ms=1000"]
    two.start()
    two.wait_ready()
    wait_until(lambda: two.status("t")[0].get("state") == "offline", 20)
    cluster.wait_in_sync("__consumer_offsets", 2)

    for name in "0", "0.json", "0.batch", "0@0..", "0@0..2", "all", "all.json":
        assert_errno("EHOSTUNREACH", two.read, f"topics/t/{name}")
    assert_errno("EHOSTUNREACH", two.read, "groups/g/topics/t@peek")
    for tools in "gnu", "busybox", "uutils":
        with family(tools):
            for name in "0", "all":
                cat = subprocess.run(["cat", two.path(f"topics/t/{name}")], capture_output=True,
                                     check=False)
                assert cat.returncode, f"{tools} cat of {name} succeeded with {cat.stdout}"
    with Web(mount=two.mnt) as web:
        assert_eq(504, web.get("topics/t/messages?partition=0&offset=1&timeout=0").status)
        # Without a confirmed end, an event stream cannot start at `latest`.
        path, accept = "topics/t/messages?partition=0", {"Accept": "text/event-stream"}
        refused(504, web.get(path, **accept), "no leader confirms the end")
        refused(409, web.get(path, **accept, **{"Last-Event-ID": "unknown"}), "could skip")

    three.start()
    three.wait_ready()
    cluster.wait_in_sync("t", 2)
    assert_eq(b"old\nnew\n", two.read("topics/t/0"))
