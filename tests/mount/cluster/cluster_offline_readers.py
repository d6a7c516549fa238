#!/usr/bin/env python3
# flags: slow
# An offline partition never looks empty to stat or tar. An HTTP group member reads its other
# partitions meanwhile, and then gets each record of that partition once.
from three import *
from web import *


def drain(name, cnt):
    """Returns the values of the next `cnt` records. No more than these may be available."""
    values = []

    def has_all():
        reply = web.poll(f"topics/t/messages?group_id={name}&timeout=100")
        assert_eq(200, reply.status)
        values.extend(message["value"] for message in reply.json["messages"])
        return len(values) >= cnt

    wait_until(has_all, 20, f"{name} has {cnt} records")
    return sorted(values)


cluster = Cluster("--set", "broker.session.timeout.ms=1500")
one, two, three = cluster
for reader in one, two:
    reader.argv += ["--set", "request.timeout.ms=1000"]
with cluster:
    three.append("cluster/control", b"create t num.partitions=3 replication.factor=1\n")
    on = {part["leader"]: f"topics/t/{part['partition']}" for part in three.status("t")}
    for number, name in on.items():
        three.append(name, b"old%s\n" % number.encode())
    os.mkdir(three.path("groups/early"))
    os.mkdir(three.path("groups/late"))
    cluster.wait_in_sync("__consumer_offsets")
    with Web(mount=one.mnt) as web:
        assert_eq(["old1", "old2", "old3"], drain("early", 3))
        three.append(on["3"], b"new3\n")
        three.stop()
        for node in (one, two):
            wait_until(lambda node=node: b"state=offline" in node.read("topics/t/status"), 20)
        cluster.wait_in_sync("__consumer_offsets", 2)
        assert_errno("EHOSTUNREACH", os.stat, two.path(on["3"]))

        one.append(on["1"], b"new1\n")
        early = drain("early", 1)
        assert_eq(["new1", "old1", "old2"], drain("late", 3))
        # With `latest`, an offline partition starts at its end, unlike one that is added later.
        os.mkdir(one.path("groups/newest"))
        one.append("groups/newest/config", b"auto.offset.reset=latest\n")
        assert_eq([], drain("newest", 0))
        three.start()
        three.wait_ready()
        wait_until(lambda: b"state=" not in one.read("topics/t/status"), 20)
        assert_eq(["new1", "new3"], sorted(early + drain("early", 2 - len(early))))
        assert_eq(["new3", "old3"], drain("late", 2))
        assert_eq([], drain("newest", 0))
        three.append(on["3"], b"end3\n")
        assert_eq(["end3"], drain("newest", 1))
    cluster.converge("t")
    assert_eq(15, os.stat(two.path(on["3"])).st_size)
