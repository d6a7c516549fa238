#!/usr/bin/env python3
# flags: slow
# A broker that starts without a quorum mounts, and serves ranges of its local data. No other
# operation sees its stale end offset or topic list. Blocked requests succeed once it has rejoined.
from three import *
from clients import *
from web import *

OLD, NEW = b"old\n" * 10, b"new\n" * 10

with Cluster("--set", "broker.session.timeout.ms=1500") as cluster:
    one, two, three = cluster
    for name in ("topics/t", "topics/deleted", "groups/g"):
        os.mkdir(one.path(name))
    # The quorum can return with only one in-sync replica, which must accept the blocked write.
    one.append("topics/t/config", b"min.insync.replicas=1\n")
    cluster.wait_in_sync("t")
    cluster.wait_in_sync("__consumer_offsets")
    one.append("topics/t/0", OLD)
    assert_eq(OLD, three.read("topics/t/0"))
    three.stop()
    one.append("topics/t/0", NEW)
    one.append("groups/g/commit", b"t 0 15\n")
    os.mkdir(one.path("topics/created"))
    os.rmdir(one.path("topics/deleted"))
    one.stop()
    two.stop()

    three.start()
    three.wait_ready()
    assert_errno("EHOSTUNREACH", three.read, "topics/t/0")
    assert_eq(OLD, three.read("topics/t/0@0..10"))
    assert_eq("stale", three.status("t")[0]["state"])
    assert b" state=rejoining " in three.read("cluster/controller")
    assert_errno("EHOSTUNREACH", os.stat, three.path("topics/created"))
    assert_errno("EHOSTUNREACH", os.open, three.path("topics/t/0@15"), os.O_RDONLY)
    with Kafka(mount=three.mnt) as kafka, Web(mount=three.mnt) as web:
        assert_eq(NOT_LEADER, kafka.latest(b"t")[0])
        assert_eq([NOT_LEADER] * 3, [kafka.fetch(b"t", offset)[0] for offset in (0, 10, 15)])
        assert_eq(None, kafka.ask(3, 1, struct.pack(">i", -1)), "Metadata")
        refused(503, web.get("/healthz"), "no quorum")
        for path in ("/schemas/ids/1", "/subjects/missed/versions", "/subjects"):
            assert_eq(504, web.get(path).status, path)
        with Child(three.append, "topics/t/0", b"waited\n") as writer, \
                Child(three.read, "groups/g/offsets/t/0") as group:
            one.start()
            two.start()
            writer.result(20)
            assert_eq(b"15\n", group.result(20))
        assert_eq(OLD + NEW + b"waited\n", three.read("topics/t/0"))
        assert_eq((0, 21), kafka.latest(b"t"))
        assert_eq(200, web.get("/healthz").status)
    one.wait_ready()
    two.wait_ready()
    assert_eq({"t", "created"}, {n for n in os.listdir(three.path("topics")) if n[0] != "_"})
    cluster.wait_in_sync("t")
