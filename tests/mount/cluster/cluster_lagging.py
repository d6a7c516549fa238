#!/usr/bin/env python3
# flags: slow
# A broker whose replica lags reads through the leader. Its mount shows the writes that it
# acknowledged, and Kafka consumers get current records and offsets. If no current replica is left,
# the mount serves its local data, and Kafka consumers get an error.
from three import *
from clients import *

OLD, NEW = b"old\n" * 10, b"new\n" * 10

allow_log("reserve")
with Cluster("--set", "broker.session.timeout.ms=1500") as cluster:
    one, two, lagging = cluster
    os.mkdir(one.path("topics/t"))
    cluster.wait_in_sync("t")
    one.append("topics/t/0", OLD)
    assert_eq(OLD, lagging.read("topics/t/0"))

    # A broker with a full disk leaves the ISR and gets no more records.
    lagging.stop()
    lagging.argv += ["--set", "disk.reserve.bytes=4611686018427387904"]
    cluster.wait_in_sync("t", 2)
    one.append("topics/t/0", NEW)
    lagging.start()
    lagging.wait_ready()
    wait_until(lambda: "state" not in lagging.status("t")[0], 20, "it reaches the leader")
    with Kafka(mount=lagging.mnt) as kafka:
        assert_eq(OLD + NEW, lagging.read("topics/t/0"))
        lagging.append("topics/t/0", b"own\n")
        assert_eq(OLD + NEW + b"own\n", lagging.read("topics/t/0"))
        assert_eq(21, len(lagging.read("topics/t/0@0...json").splitlines()))
        status = lagging.status("t")[0]
        assert_eq(("21", False), (status["end"], "3" in status["isr"]))
        assert_eq((0, 21), kafka.latest(b"t"))
        for offset in (5, 15):
            error, watermark, size = kafka.fetch(b"t", offset)
            assert_eq((0, 21, True), (error, watermark, size > 0), f"fetch at {offset}")

        kill_together(one, two)
        wait_until(lambda: lagging.status("t")[0].get("state") == "stale", 20, "it is stale")
        assert_eq(OLD, lagging.read("topics/t/0@0..10"))
        assert_eq(NOT_LEADER, kafka.latest(b"t")[0])
        assert_eq([NOT_LEADER] * 2, [kafka.fetch(b"t", offset)[0] for offset in (5, 30)])
        assert_errno("EHOSTUNREACH", os.open, lagging.path("topics/t/0@30"), os.O_RDONLY)
