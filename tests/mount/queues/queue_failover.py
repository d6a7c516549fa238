#!/usr/bin/env python3
# flags: slow
# In a cluster, streams keep their leases when the coordinator dies, stops or is reloaded, and when
# their own mount is reloaded. The leases of a dead mount end.
import socket

from queues import *
from three import *


def coordinator(cluster):
    leader = cluster[1].status("__consumer_offsets")[0]["leader"]
    return cluster[int(leader)]


def reload(node):
    run(TOPICFS, "reload", node.mnt, cwd="/")


def holders(at):
    return [m for m in json.loads(at.read("groups/q/state"))["members"] if m["leases"]]


def check(workers, at, others):
    """Each worker still has its record, and nobody else gets one."""
    for _, record in workers:
        ack("q", "renew", record, mount=at.mnt)
    wait_until(lambda: depth("q", at.mnt) == {"leased": len(workers)} | others, what="the depth")
    # A mount reclaims its leases in the background, after it has become ready.
    wait_until(lambda: len(holders(at)) >= len(workers), what="the reclaimed leases")
    found = holders(at)
    assert_eq([(os.getpid(), socket.gethostname())] * len(workers),
              [(m["pid"], m["host"]) for m in found])
    assert len({m.get("broker") for m in found}) >= 3, found
    with Worker("q", mount=at.mnt) as idle:
        idle.assert_idle()


with Cluster("--set", "broker.session.timeout.ms=2000") as cluster, \
        Mount("m", [node.port for node in cluster]) as client:
    os.mkdir(client.path("topics/t"))
    client.make_group("q")
    client.append("groups/q/config", b"mode=queue\nredelivery.backoff.ms=0\n")
    client.append("topics/t/0", b"0\n1\n2\n3\n4\n5\n")
    cluster.converge("t")
    held = {}
    for mount in (client, *cluster):
        worker = Worker("q", mount=mount.mnt)
        held[mount] = (worker, worker.take())
    with Worker("q", request="records=2", mount=client.mnt) as receiver:
        accepted, released = receiver.read()
    ack("q", "accept", accepted, mount=client.mnt)
    ack("q", "release", released, "delay.ms=600000", mount=client.mnt)

    for mount in (client, *cluster):
        reload(mount)
        cluster.wait_in_sync("__consumer_offsets")
        check(held.values(), client, {"delayed": 1})

    # Rule 2: only the dead mount's record is redelivered. Rule 3: the accepted one is not.
    dead = coordinator(cluster)
    worker, lost = held.pop(dead)
    dead.kill()
    with contextlib.suppress(OSError):
        worker.close()
    with Worker("q", mount=client.mnt) as heir:
        again = heir.take(lost["value"])
        assert again["lease"] > released["lease"]
        assert_errno("ESTALE", lambda: ack("q", "accept", lost, mount=client.mnt))
        check([*held.values(), (heir, again)], client, {"delayed": 1})
        heir.assert_idle()

    # The reclaimed leases still belong to their processes and positions.
    worker, record = held.pop(client)
    client.append("groups/q/ack", b"accept t 0 %d" % record["offset"])
    worker.close()
    for worker, _ in held.values():
        worker.assert_idle()
        worker.close()
    assert_eq({"delayed": 1}, depth("q", client.mnt))
