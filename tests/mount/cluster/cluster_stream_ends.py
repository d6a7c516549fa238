#!/usr/bin/env python3
# flags: slow timeout=120
# Reads that end work on every mount of a cluster and through the socket. They see each acknowledged
# record, end on a busy mount, continue after a failover, and fail if a partition is offline.
from three import *


def drain(fd: int) -> bytes:
    return b"".join(iter(lambda: os.read(fd, 4096), b""))


def leader(name: str) -> Node:
    return cluster[int(next(n for n in cluster if n.process).status(name)[0]["leader"])]


def check_read_your_writes() -> None:
    for n, (writer, reader) in enumerate((w, r) for w in cluster for r in cluster):
        for name in ("t", "single"):
            writer.append(f"topics/{name}/all", b"%d\n" % n)
            assert_eq(b"%d\n" % n, reader.read(f"groups/g/topics/{name}@until=end"))
            job = json.loads(reader.read(f"groups/q/topics/{name}@take=5"))
            line = "accept {topic} {partition} {offset} lease={lease}".format(**job)
            writer.append("groups/q/ack", line.encode())


def check_socket(node: Node) -> None:
    def cat(name: str) -> bytes:
        return run(TOPICFS, "file", node.data, "cat", "groups/" + name, cwd=CASE_DIR)

    node.append("topics/t/0", b"a\nb\n")
    for name in ("g/topics/t@until=end,commit=manual", "g/topics/t@wait=10ms"):
        assert_eq(b"a\nb\n", cat(name))
    assert_eq(1, cat("q/topics/t@take=1,lease=1h").count(b"\n"))
    assert_eq(b"b\n", cat("q/topics/t@until=end"))


def check_busy_mount(node: Node) -> None:
    """A mount that forwards many requests interrupts its waiting reads and sends them again."""
    with Child(node.read, "groups/g/topics/t@wait=1s") as reader:
        def has_ended_meanwhile() -> bool:
            for _ in range(100):
                node.read("groups/g/state")
            return select.select([reader.pipe], [], [], 0)[0]

        wait_until(has_ended_meanwhile, 30, "the read returns")
        assert_eq(b"", reader.result())


def check_failover(node: Node, coordinator: Node) -> None:
    node.append("topics/t/0", b"c\nd\ne\n")
    with opened(node.path("groups/g/topics/t@until=end"), os.O_RDONLY) as stream, \
            opened(node.path("groups/q/topics/t@take=2,lease=1h"), os.O_RDONLY) as whole, \
            opened(node.path("groups/q/topics/t@take=2,lease=1h"), os.O_RDONLY) as torn:
        assert_eq(b"c\n", os.read(stream, 2))
        jobs = [json.loads(line) for line in os.read(whole, 4096).splitlines()]
        os.read(torn, 10)
        coordinator.kill()
        assert_eq(b"d\ne\n", drain(stream))
        assert_eq(b"", drain(whole))
        assert_errno("ESTALE", drain, torn)
    for job in jobs:
        node.append("groups/q/ack", "accept t 0 {offset} lease={lease}".format(**job).encode())
    assert_eq(b"", node.read("groups/g/topics/t@until=end"))
    coordinator.start()
    coordinator.wait_ready()


def check_offline() -> None:
    cluster.converge()
    host = leader("single")
    node = next(n for n in cluster if n is not host)
    node.append("topics/single/0", b"unread\n")
    host.kill()
    wait_until(lambda: node.status("single")[0]["leader"] == "0", 30, "it is offline")
    for name in ("g", "q"):
        assert_errno("EHOSTUNREACH", node.read, f"groups/{name}/topics/single@until=end")
    assert b"partition 0 has the state offline" in node.read("errors")
    host.start()
    host.wait_ready()
    cluster.wait_in_sync("single", 1)
    for name in ("g", "q"):
        assert_eq(b"unread\n", node.read(f"groups/{name}/topics/single@until=end"))


with Cluster("--set", "offsets.topic.num.partitions=1") as cluster:
    cluster[1].append("cluster/control", b"create t num.partitions=3\n")
    cluster[1].append("cluster/control",
                      b"create single replication.factor=1 min.insync.replicas=1\n")
    for name in ("g", "q"):
        cluster[1].make_group(name)
    cluster[1].append("groups/q/config", b"mode=queue\n")
    cluster.converge()
    check_read_your_writes()
    coordinator = leader("__consumer_offsets")
    other = next(node for node in cluster if node is not coordinator)
    check_socket(other)
    check_busy_mount(other)
    check_failover(other, coordinator)
    check_offline()
