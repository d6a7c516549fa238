#!/usr/bin/env python3
# flags: slow
"""A member's process and times, and the reason of a release, survive a failover. The age of the lag
is also known if the coordinator has no replica."""
import socket

from health import await_problem
from queues import *
from three import Cluster, Mount


def coordinator():
    return cluster[int(client.status("__consumer_offsets")[0]["leader"])]


def member():
    (found,) = json.loads(client.read("groups/g/state"))["members"]
    return found


with Cluster() as cluster, Mount("m", [node.port for node in cluster]) as client:
    for name, config in (("g", b"max.poll.interval.ms=300\n"),
                         ("q", b"mode=queue\nmax.deliveries=2\nredelivery.backoff.ms=0\n")):
        client.make_group(name)
        client.append(f"groups/{name}/config", config)
    cluster.wait_in_sync("__consumer_offsets")
    old = coordinator()
    home = cluster[old.number % 3 + 1]
    client.append("cluster/control", b"create t replication.factor=1\n")
    client.append("cluster/control", b"reassign t 0 %d\n" % home.number)
    wait_until(lambda: old.status("t")[0]["replicas"] == str(home.number))
    client.append("topics/t/0.json", b'{"value":"a","timestamp":%d}\n' % (time.time() * 1000 - 6e4)
                  * 3)
    with Worker("q", request="", mount=client.mnt) as worker:
        ack("q", "release", worker.take(), "reason=mailbox is full", mount=client.mnt)

    with opened(client.path("groups/g/topics/t"), os.O_RDONLY) as fd:
        os.read(fd, 2)
        os.read(fd, 2)
        before = member()
        wait_until(lambda: lag("g", client.mnt)[0]["AGE_MS"] != "-", what="the age is known")
        assert int(lag("g", client.mnt)[0]["AGE_MS"]) >= 60000
        old.kill()
        wait_until(lambda: home.status("__consumer_offsets")[0]["leader"]
                   not in ("0", str(old.number)), 30, "a new coordinator")
        wait_until(lambda: "pid" in member(), 30, "the member has returned")
        after = member()
        assert_eq((os.getpid(), socket.gethostname(), before["last_commit"]),
                  (after["pid"], after["host"], after["last_commit"]))
        assert after["last_read"] >= before["last_read"] and "broker" not in after, after
        new = cluster[int(home.status("__consumer_offsets")[0]["leader"])]
        await_problem("group-stuck", "groups/g", rf"pid {os.getpid()} on .* has not read",
                      mount=new.mnt)

    old.start()
    old.wait_ready()
    with Worker("q", mount=client.mnt) as worker:
        assert_eq(2, worker.take()["deliveries"])
    wait_until(lambda: depth("q", client.mnt).get("dead_lettered"), 30, "the dead letter")
    wait_until(lambda: b'"dlq.reason":"mailbox is full"' in client.read("topics/q.dlq/0.json"))
