#!/usr/bin/env python3
# flags: waits
# `health` does not report a broker that reloads, but does report a later stop.
from health import await_problem, problems
from three import *

with Cluster("--set", "replica.lag.time.max.ms=300000",
             "--set", "broker.session.timeout.ms=20000") as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    controller = cluster[int(cluster[1].read("cluster/controller").split()[0][3:])]
    node = cluster[controller.number % 3 + 1]

    def absences():
        return [p for p in problems(controller.mnt)
                if p.name in ("broker-down", "under-replicated")]

    wait_until(lambda: not absences(), 60)
    with subprocess.Popen([TOPICFS, "reload", node.mnt], cwd="/") as reload:
        while reload.poll() is None:
            assert_eq([], absences())
    assert_eq(0, reload.returncode)
    # A change on its mount shows that the new process has joined.
    os.mkdir(node.path("topics/u"))
    cluster.wait_in_sync("t")
    node.stop()
    await_problem("broker-down", f"brokers/{node.number}", mount=controller.mnt)
    node.start()
    node.wait_ready()
