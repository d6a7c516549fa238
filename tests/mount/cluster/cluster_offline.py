#!/usr/bin/env python3
# flags: slow
# An offline partition blocks no status file, and every interface reports it as offline. Without a
# quorum the health check, the metrics and top say so. Requests never time out here, so a status
# file that waits for the partition makes the case time out.
from three import *
from clients import *
from web import *

import confluent_kafka


def top(node):
    return run(TOPICFS, "top", "--count", "1", "--interval", "1", node.mnt, cwd="/").decode()


def states(node):
    return {part["replicas"]: part.get("state") for part in node.status("t")}


with Cluster("--set", "request.timeout.ms=1000000", "--set",
             "broker.session.timeout.ms=1500") as cluster:
    one, two, three = cluster
    one.append("cluster/control", b"create t num.partitions=3 replication.factor=1\n")
    lost = next(int(part["partition"]) for part in one.status("t") if part["leader"] == "3")
    one.append(f"topics/t/{lost}", b"line\n" * 100)
    os.mkdir(one.path("groups/g"))
    one.append("groups/g/commit", b"t %d 40\n" % lost)
    cluster.wait_in_sync("__consumer_offsets")
    with Web(mount=two.mnt) as web, Kafka(mount=two.mnt) as kafka:
        assert_eq(200, web.get("/healthz").status)
        assert b"\ntopicfs_has_quorum 1\n" in two.read("metrics")

        stream = os.open(two.path(f"topics/t/{lost}@100.batch"), os.O_RDONLY | os.O_NONBLOCK)
        three.kill()
        for node in (one, two):
            wait_until(lambda node=node: states(node) == {"1": None, "2": None, "3": "offline"}, 20)
            assert_eq("-1", node.status("t")[lost]["end"])
            assert b" state=offline\n" in node.read("cluster/partitions")
            assert b"\nt %d 40 - - - - offline\n" % lost in node.read("groups/g/lag")
            assert_eq(b"40\n", node.read(f"groups/g/offsets/t/{lost}"))
        assert_errno("EHOSTUNREACH", os.read, stream, 4096)
        os.close(stream)
        assert_eq(1, web.get("topics").json["topics"][0]["offline"])
        assert_eq("offline", web.get("topics/t").json["partitions"][lost]["state"])
        assert "offline" in [part.get("state") for part in web.get("cluster").json["partitions"]]
        assert_eq("offline", web.get("consumer-groups/g").json["lag"][lost]["state"])
        assert_eq(1, web.get("consumer-groups").json["consumer_groups"][0]["offline"])
        assert_eq(200, web.get("/healthz").status)
        assert "(1 offline)" in top(two)
        client = confluent_kafka.Producer({"bootstrap.servers": kafka.address})
        assert_eq(-1, client.list_topics("t", 10).topics["t"].partitions[lost].leader)
        assert_eq(NOT_LEADER, kafka.latest(b"t", lost)[0])
        assert_eq(NOT_LEADER, kafka.fetch(b"t", 0, lost)[0])

        one.kill()
        wait_until(lambda: states(two) == {"1": "offline", "2": "no-quorum", "3": "offline"}, 20)
        refused(503, web.get("/healthz"), "no quorum")
        assert b"\ntopicfs_has_quorum 0\n" in two.read("metrics")
        assert b"\ntopicfs_offline_partitions 2\n" in two.read("metrics")
        assert_eq(2, two.read("cluster/brokers").count(b"state=down"))
        assert_errno("EHOSTUNREACH", two.read, "groups/g/lag")
        refused(504, web.get("consumer-groups"), "coordinator is unavailable")
        def names(text):
            return re.findall(r"^critical (\S+)", text, re.M)
        wait_until(lambda: names(top(two)) == names(two.read("health").decode()), 30)
