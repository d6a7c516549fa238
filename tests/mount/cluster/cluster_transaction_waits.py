#!/usr/bin/env python3
# flags: slow
# A commit is acknowledged even if one of its partitions waits for its only broker. The transaction
# is committed, the program continues, and the partition gets the records when its broker returns.
from three import *

allow_log("not fully written to b; retrying")


def begin(control, name, *topics):
    os.write(control, b"begin")
    for place in topics:
        node.append(f"transactions/{name}/topics/{place}", name.encode() + b"\n")


def owner():
    return int(re.search(rb"topic=__consumer_offsets partition=0 leader=(\d+)",
                         node.read("cluster/partitions"))[1])


def has_both(node):
    """A request fails immediately if it starts within a second after one that got no response."""
    try:
        return sorted(node.read(f"topics/{place}").splitlines()) == [b"t0", b"t1"]
    except OSError as e:
        assert_eq(errno.EHOSTUNREACH, e.errno)
        return False


with Cluster("--set", "request.timeout.ms=2000") as cluster:
    node = cluster[1]
    node.append("cluster/control", b"create a")
    node.append("cluster/control", b"create b num.partitions=3 replication.factor=1")
    os.mkdir(node.path("transactions/first"))
    away = next(n for n in cluster if n.number != owner())
    place = next(f"b/{i}" for i, part in enumerate(node.status("b"))
                 if part["leader"] == str(away.number))
    cluster.wait_in_sync("__consumer_offsets")
    # Use the mount of the broker that owns transactions, and another mount.
    here = [n for n in cluster if n is not away]
    controls = []
    for i, node in enumerate(here):
        os.makedirs(node.path(f"transactions/t{i}"))
        controls.append(os.open(node.path(f"transactions/t{i}/control"), os.O_RDWR))
        begin(controls[i], f"t{i}", "a/0", place)
    away.kill()
    for i, node in enumerate(here):
        assert_eq(6, os.write(controls[i], b"commit"))
        begin(controls[i], f"t{i}", "a/0")
        assert_eq(6, os.write(controls[i], b"commit"))
        os.close(controls[i])
    for node in here:
        assert_eq([b"t0", b"t0", b"t1", b"t1"], sorted(node.read("topics/a/0").splitlines()))
    away.start()
    away.wait_ready()
    for node in cluster:
        wait_until(lambda node=node: has_both(node), 20, "the rest is there")
