#!/usr/bin/env python3
# flags: slow timeout=120
"""The loop does not wait for the disk when a replica is truncated or moves away, when uncached
segments are read or expire, or when a coordinator loads uncached offsets."""
import glob

from gated import GATED
from three import *


@contextlib.contextmanager
def never_logged(pattern):
    marks = [os.path.getsize(node.log) for node in cluster]
    yield
    for node, mark in zip(cluster, marks):
        with open(node.log, "rb") as f:
            assert_eq([], re.findall("test: " + pattern, f.read()[mark:].decode()))


def leader_of(name):
    return cluster[int(cluster[1].status(name)[0]["leader"])]


def new_topic(name, settings):
    os.mkdir(cluster[1].path(f"topics/{name}"))
    cluster[1].append(f"topics/{name}/config", settings)
    cluster.wait_in_sync(name)
    with opened(cluster[1].path(f"topics/{name}/0"), os.O_WRONLY | os.O_APPEND | os.O_DSYNC) as fd:
        for _ in range(20):
            os.write(fd, b"x" * 999 + b"\n")


def evict(pattern):
    for node in cluster:
        for path in glob.glob(f"{node.data}/{pattern}"):
            with opened(path, os.O_RDONLY) as fd:
                os.fsync(fd)
                os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)


def check_truncation():
    new_topic("cut", b"acks=1\n")
    leader = leader_of("cut")
    others = [node for node in cluster if node is not leader]
    kill_together(*others)
    leader.append("topics/cut/0", b"diverged\n")
    leader.kill()
    for node in others:
        node.start()
    for node in others:
        node.wait_ready()
    others[0].append("cluster/control", b"elect cut\n")
    others[0].append("topics/cut/0", b"kept\n")
    with never_logged("the loop syncs .*/(?:cut-0|checkpoint|journal|debts).*"):
        leader.start()
        leader.wait_ready()
        cluster.wait_in_sync("cut")
    assert "cut-0: truncated from offset 21 to 20" in leader.said()
    wait_until(lambda: leader.read("topics/cut/0").endswith(b"x\nkept\n"))


def check_move():
    new_topic("moved", b"acks=all\n")
    with never_logged("the loop syncs .*"):
        cluster[1].append("topics/moved/config", b"replication.factor=2\n")
        wait_until(lambda: sum(os.path.exists(f"{n.data}/moved-0") for n in cluster) == 2, 30)


def check_retention():
    new_topic("old", b"segment.bytes=4096\n")
    for node in cluster:
        node.stop()
        node.start()
        node.wait_ready()
        cluster.wait_in_sync("old")
    evict("old-0/0*")
    with never_logged("uncached read of .*/old-0/0.*"):
        for node, name in zip(cluster, ("0@7..8", "0@7..8.json", "0@-12")):
            with opened(node.path(f"topics/old/{name}"), os.O_RDONLY) as fd:
                assert b"xxx" in os.read(fd, 4096)
        cluster[1].append("topics/old/config", b"retention.bytes=5000\n")
        wait_until(lambda: not any(glob.glob(f"{n.data}/old-0/{0:020}.*") for n in cluster), 30)


def check_coordinator():
    os.mkdir(cluster[1].path("groups/g"))
    cluster.wait_in_sync("__consumer_offsets")
    cluster[1].append("groups/g/commit", b"cut 0 7\n")
    coordinator = leader_of("__consumer_offsets")
    evict("__consumer_offsets-*/*.data")
    with never_logged("uncached read of .*/__consumer_offsets.*data"):
        coordinator.stop()
        cluster[coordinator.number % 3 + 1].append("groups/g/commit", b"cut 0 8\n")
    coordinator.start()
    coordinator.wait_ready()


cluster = Cluster("--set", "log.retention.check.interval.ms=50")
for member in cluster:
    member.argv[0] = GATED
with cluster:
    check_truncation()
    check_move()
    check_retention()
    check_coordinator()
