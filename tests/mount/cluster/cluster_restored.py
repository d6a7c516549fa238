#!/usr/bin/env python3
# flags: slow timeout=120
# The cluster detects a broker whose data directory was restored from an older copy. The broker does
# not lead a partition for which it lacks acknowledged records, and it fetches those records. This
# relies on the controller, which knows that the broker had more data, staying up.
import shutil

from three import *

with Cluster() as cluster:
    with opened(cluster[1].path("cluster/control"), os.O_WRONLY) as control_fd:
        os.write(control_fd, b"create pair replication.factor=2\n")
    part, = cluster[1].status("pair")
    leader, restored = [cluster[int(node)] for node in part["replicas"].split(",")]
    other, = [node for node in cluster if node not in (leader, restored)]
    cluster.wait_in_sync("pair", 2)
    leader.append("topics/pair/0", b"old\n")

    restored.stop()
    shutil.copytree(restored.data, CASE_DIR + "/copy")
    restored.start()
    restored.wait_ready()
    wait_until(lambda: restored.read("topics/pair/0") == b"old\n", 20, "it is back")
    leader.append("topics/pair/0", b"new\n")
    restored.stop()
    restored.wipe()
    shutil.copytree(CASE_DIR + "/copy", restored.data)

    leader.kill()
    restored.start()
    restored.wait_ready()
    assert "predates this broker's last registration" in restored.said(), restored.said()
    wait_until(lambda: restored.status("pair")[0]["leader"] != str(leader.number), 20,
               "the failure")
    assert_eq("0", restored.status("pair")[0]["leader"])
    leader.start()
    leader.wait_ready()
    wait_until(lambda: all(node.status("pair")[0]["leader"] != "0" for node in (leader, restored)),
               20, "the partition has a leader")
    wait_until(lambda: restored.read("topics/pair/0") == b"old\nnew\n", 20, "it has all")
    assert_eq(b"old\nnew\n", leader.read("topics/pair/0"))
    cluster.wait_in_sync("pair", 2)

    restored.stop()
    restored.wipe()
    shutil.copytree(CASE_DIR + "/copy", restored.data)
    restored.start()
    restored.wait_ready()
    assert_eq(b"old\nnew\n", restored.read("topics/pair/0"))
