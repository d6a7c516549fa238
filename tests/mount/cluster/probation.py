#!/usr/bin/env python3
# flags: slow timeout=180
"""Writes continue while a broker is paused, long before its session ends. `health` names it, its
mount shows those writes at once when it resumes, and it gets its leadership back."""
from health import await_clear, await_problem
from three import *

with Cluster("--set", "broker.lag.time.max.ms=100", "--set", "leader.rebalance.delay.ms=0",
             "--set", "replica.lag.time.max.ms=180000",
             "--set", "broker.session.timeout.ms=15000") as cluster:
    cluster[1].append("cluster/control", b"create t num.partitions=3\n")
    cluster.wait_in_sync("t")
    controller = int(re.search(rb"id=(\d)", cluster[1].read("cluster/controller"))[1])
    healthy, slow = cluster[controller], cluster[controller % 3 + 1]
    leaders = [part["leader"] for part in healthy.status("t")]
    pid = slow.pid
    with opened(slow.path("topics/t/0"), os.O_RDONLY) as reader:
        os.kill(pid, signal.SIGSTOP)
        try:
            for k in range(3):
                healthy.append(f"topics/t/{k}", b"one\n")
            assert "ending the session" not in healthy.said(), "the writes waited for the session"
            for part in healthy.status("t"):
                assert str(slow.number) not in part["isr"].split(","), part
                assert_eq(f"{slow.number}:lagging", part["unfit"], "the reason in status")
            await_problem("broker-slow", f"brokers/{slow.number}", r"responded \d+ ms later",
                          healthy.mnt)
            assert re.search(rb'topicfs_probations_total{broker="%d"} [1-9]' % slow.number,
                             healthy.read("metrics"))
            # This request waits in the kernel, so the broker can get it before any message.
            size = Child(lambda: assert_eq(4, os.fstat(reader).st_size, "the size after the pause"))
        finally:
            os.kill(pid, signal.SIGCONT)
        with size:
            size.result()
    cluster.wait_in_sync("t")
    wait_until(lambda: [part["leader"] for part in healthy.status("t")] == leaders, 60)
    await_clear("broker-slow", f"brokers/{slow.number}", healthy.mnt)
