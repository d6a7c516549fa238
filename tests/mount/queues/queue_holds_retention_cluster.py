#!/usr/bin/env python3
# flags: slow timeout=120
# No replica's default retention deletes an unfinished job, also after each broker has restarted.
# A queue whose owner may not write to the topic holds nothing back.
from queues import *
from three import *


def await_retention():
    for _ in range(2):
        for p in range(3):
            first.append(f"topics/clock/{p}", b"tick\n")
        cluster.converge("clock")
        wait_until(lambda: not any(records(node, "clock") for node in cluster), 30)


def records(node, name):
    while True:
        try:
            with open(node.path(f"topics/{name}/all"), "rb") as f:
                return f.read()
        except OSError as error:
            if error.errno != errno.ESTALE:
                raise


if os.geteuid():
    skip("chown requires root")
allow_log("retention deleted 1 unacknowledged records")
with Cluster("--set", "log.retention.ms=1000", "--set",
             "log.retention.check.interval.ms=50") as cluster:
    first = cluster[1]
    for name in "t", "foreign", "clock":
        first.append("cluster/control", f"create {name} num.partitions=3\n".encode())
        os.chmod(first.path(f"topics/{name}"), 0o755)
        cluster.converge()
        cluster.wait_in_sync(name)
    for name, source, uid in ("q", "t", 0), ("reader", "foreign", 12345):
        os.mkdir(first.path(f"groups/{name}"))
        first.append(f"groups/{name}/config", b"mode=queue\n")
        os.chown(first.path(f"groups/{name}"), uid, uid)
        first.append(f"groups/{name}/seek", f"{source} earliest\n".encode())
    await_retention()
    for p in range(3):
        first.append(f"topics/t/{p}", b"job\n")
        first.append(f"topics/foreign/{p}", b"job\n")
    for node in cluster:
        await_retention()
        node.restart()
        cluster.wait_in_sync("clock")
    await_retention()
    wait_until(lambda: not records(first, "foreign"), 30)
    assert_eq([b"job\n" * 3] * 3, [records(node, "t") for node in cluster])

    with Worker("q", request="holder=h", mount=first.mnt) as w:
        for _ in range(3):
            ack("q", "accept", w.take("job"), mount=first.mnt)
    wait_until(lambda: not any(records(node, "t") for node in cluster), 30)
