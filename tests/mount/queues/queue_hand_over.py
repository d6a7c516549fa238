#!/usr/bin/env python3
# flags: slow timeout=120
# HTTP, Kafka and socket workers keep their leases, and use up no delivery, while each broker is
# reloaded and when the coordinator stops.
import fcntl

from clients import Kafka
from queues import *
from share_client import ACCEPT, Session, ShareClient
from three import *
from web import Web

JOB = "echo >> started; flock gate true"


def check(node):
    """A new coordinator counts a stream's lease once its mount has reclaimed it, and delivers
    nothing before that."""
    with Worker("q", mount=node.mnt) as idle:
        idle.assert_idle()
        wait_until(lambda: depth("q", node.mnt) == {"leased": 5}, what="all leases are reclaimed")
        idle.assert_idle()


cluster = Cluster("--set", "offsets.topic.num.partitions=1")
ports = free_ports(len(NODES))
with cluster:
    one = cluster[1]
    os.mkdir(one.path("topics/t"))
    one.make_group("q")
    one.append("groups/q/config", b"mode=queue\nmax.deliveries=1\nlease.ms=600000\n")
    one.append("topics/t/0", b"0\n1\n2\n3\n4\n")
    cluster.converge("t")
    with Web("--data", one.data, mount=None) as web, Kafka("--data", one.data, mount=None) as kafka:
        (message,) = web.post("consumer-groups/q/receive", {"topic": "t"}).json["messages"]
        session = Session(ShareClient(kafka.port), "q", "m", "t")
        (shared,) = session.take(1)
        gate = os.open(f"{CASE_DIR}/gate", os.O_CREAT)
        fcntl.flock(gate, fcntl.LOCK_EX)
        workers = [subprocess.Popen([TOPICFS, "work", "--data", node.data, "q", "t", "--", "sh",
                                     "-c", JOB], cwd=CASE_DIR, stderr=subprocess.PIPE)
                   for node in cluster]
        started = f"{CASE_DIR}/started"
        wait_until(lambda: os.path.exists(started) and os.path.getsize(started) == 3)
        for node in cluster:
            node.reload()
            cluster.wait_in_sync("__consumer_offsets")
            check(node)
        assert_eq({0: 0}, session.ack((0, shared.offset, shared.offset, ACCEPT)))
        one.append("topics/t/0", b"5\n")
        with Worker("q", request="", mount=one.mnt) as receiver:
            received = receiver.take("5")

        cluster[int(one.status("__consumer_offsets")[0]["leader"])].restart()
        cluster.wait_in_sync("__consumer_offsets")
        check(one)
        entry = {name: message[name] for name in ("topic", "partition", "offset", "lease")}
        assert_eq(204, web.post("consumer-groups/q/ack", {"acks": [entry]}).status)
        ack("q", "accept", received, mount=one.mnt)
        os.close(gate)
        wait_until(lambda: not depth("q", one.mnt), what="all records are accepted")
        for worker in workers:
            worker.terminate()
            assert b"not acknowledged" not in worker.communicate()[1]
        assert_eq(3, os.path.getsize(started), "jobs that have started")

        # A share session ends with its gateway, which returns the records instead.
        one.append("topics/t/0", b"6\n")
        session = Session(ShareClient(kafka.port), "q", "other", "t")
        session.take(1)
    assert_eq({"available": 1}, depth("q", one.mnt))
    assert_errno("EINVAL", one.append, "groups/q/ack", b"return t 0 6\n")
    with Worker("q", mount=one.mnt) as worker:
        worker.take("6")

    # The same holds for a gateway that stops with its broker.
    for node, port in zip(cluster, ports):
        node.argv += ["--kafka", f"127.0.0.1:{port}"]
        node.restart()
        wait_until(lambda n=node, p=port: b":%d" % p in n.read("cluster/brokers"), 30)
        one.append("topics/t/0", b"7\n")
        session = Session(ShareClient(port), "q", "third", "t")
        session.take(1)
        node.restart()
        with Worker("q", mount=one.mnt) as worker:
            ack("q", "accept", worker.take("7"), mount=one.mnt)
