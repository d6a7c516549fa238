#!/usr/bin/env python3
# flags: slow timeout=120
"""A replica with a slow disk delays only the writers that outrun it. A broker that shuts down hands
over its partitions before its last syncs."""
from gated import GATED, LINES, held_writer, stopped_disk, write_lines
from three import *


def new_topic(name):
    """Returns its leader and a follower."""
    os.mkdir(cluster[1].path(f"topics/{name}"))
    cluster.wait_in_sync(name)
    number = int(cluster[1].status(name)[0]["leader"])
    return cluster[number], cluster[number % 3 + 1]


def check_backlog(name, slow_role, writer_role):
    nodes = new_topic(name)
    slow, writer = nodes[slow_role], nodes[writer_role]
    with held_writer(slow.mnt, f"{slow.data}/{name}-0", write_lines,
                     writer.path(f"topics/{name}/0")):
        for _ in range(100):
            slow.append("topics/light/0", b"line\n")
    cluster.converge(name)
    assert all(node.read(f"topics/{name}/0") == b"".join(LINES) for node in cluster)


def check_shutdown(node):
    other = cluster[node.number % 3 + 1]
    other.append("topics/light/0", b"unsynced\n")
    with stopped_disk(f"{node.data}/light-0"):
        node.process.terminate()
        wait_until(lambda: str(node.number) not in other.status("light")[0]["isr"], 20)
        other.append("topics/light/0", b"meanwhile\n")
        assert node.process.poll() is None
    assert_eq(0, node.process.wait(STOP_S))
    assert not any("heartbeat timed out" in each.said() for each in cluster)
    node.start()
    node.wait_ready()
    cluster.wait_in_sync("light")
    assert node.read("topics/light/0").endswith(b"unsynced\nmeanwhile\n")


LEADER, FOLLOWER = 0, 1
cluster = Cluster("--set", "broker.session.timeout.ms=9000")
for member in cluster:
    member.argv[0] = GATED
with cluster:
    new_topic("light")
    check_backlog("local", LEADER, LEADER)
    check_backlog("forwarded", LEADER, FOLLOWER)
    check_backlog("follower", FOLLOWER, LEADER)
    controller = int(cluster[1].read("cluster/controller").split()[0][3:])
    check_shutdown(cluster[controller % 3 + 1])
    check_shutdown(cluster[controller])
