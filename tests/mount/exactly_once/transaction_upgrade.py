#!/usr/bin/env python3
"""This release completes a commit that release 0.4.0 has left unfinished, and the other way round.

One partition has its records, the other one lacks its only broker, and all brokers crash.
"""
from three import *

OLD = release("47e0a9ce")
allow_log("not fully written to t; retrying")


def start(binary):
    for node in cluster:
        node.install(binary)
        node.start()
    for node in cluster:
        node.wait_ready()


def has(path, expected):
    try:
        return cluster[1].read(path) == expected
    except OSError as e:
        assert_eq(errno.EHOSTUNREACH, e.errno)
        return False


def commit_halfway(cnt):
    cluster.wait_in_sync("__consumer_offsets")
    node = cluster[int(re.search(rb"topic=__consumer_offsets partition=0 leader=(\d+)",
                                 cluster[1].read("cluster/partitions"))[1])]
    with opened(node.path("transactions/x/control"), os.O_RDWR) as control:
        os.write(control, b"begin")
        for partition in range(3):
            node.append(f"transactions/x/topics/t/{partition}", b"%d\n" % cnt)
        node.append("transactions/x/offsets/g", b"in 0 %d\n" % cnt)
        away = next(n for n in cluster if n is not node)
        away.kill()
        assert_eq(6, os.write(control, b"commit"))
    kill_together(*(n for n in cluster if n is not away))


def check(cnt):
    lines = b"".join(b"%d\n" % n for n in range(1, cnt + 1))
    wait_until(lambda: all(has(f"topics/t/{i}", lines) for i in range(3)), 30, "the records")
    wait_until(lambda: has("groups/g/offsets/in/0", b"%d\n" % cnt), 30, "the offset")


cluster = Cluster("--set", "request.timeout.ms=2000", "--set", "upgrade.finalize=manual")
for each in cluster:
    each.install(OLD)
with cluster:
    cluster[1].append("cluster/control", b"create in\n")
    cluster[1].append("cluster/control", b"create t num.partitions=3 replication.factor=1\n")
    cluster[1].append("topics/in/0", b"a\nb\n")
    cluster[1].make_group("g")
    cluster[1].append("groups/g/config", b"commit=manual\n")
    os.mkdir(cluster[1].path("transactions/x"))
    for number, successor in (1, TOPICFS), (2, OLD):
        commit_halfway(number)
        start(successor)
        check(number)
