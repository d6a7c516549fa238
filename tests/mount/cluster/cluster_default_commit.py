#!/usr/bin/env python3
# flags: slow timeout=120
# A shell that is inside a record of a group or a queue gets the rest of that record from its own
# mount: without the coordinator, after a crash of its broker, and after a failover.
from thin import *


def read_bytes(fd: int, cnt: int) -> bytes:
    return b"".join(os.read(fd, 1) for _ in range(cnt))


with Cluster() as cluster, contextlib.ExitStack() as stack:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/0", b"paid 123456\npaid 7\npaid 8\n")
    for name in "g0", "g1", "q0", "q1":
        os.mkdir(cluster[1].path("groups/" + name))
        cluster[1].append(f"groups/{name}/config", b"mode=queue\n" if "q" in name else b"#\n")
    cluster.wait_in_sync("__consumer_offsets")
    cluster.wait_in_sync("t")
    coordinator = cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]
    follower, other = (node for node in cluster if node is not coordinator)
    gateway = stack.enter_context(Gateway(data=other.data))
    thin = stack.enter_context(ThinMount("thin", gateway.url))
    fds = [stack.enter_context(opened(mount.path(f"groups/{kind}{i}/topics/t"), os.O_RDONLY))
           for i, mount in enumerate((follower, thin)) for kind in "gq"]

    def expect(wanted: bytes) -> None:
        assert_eq([wanted] * len(fds), [read_bytes(fd, len(wanted)) for fd in fds])

    expect(b"p")
    os.kill(coordinator.pid, signal.SIGSTOP)
    expect(b"aid")
    assert_eq(fds, select.select(fds, [], [], 0)[0])
    os.kill(coordinator.pid, signal.SIGCONT)
    for name in "g0", "g1", "q0", "q1":
        assert follower.read(f"groups/{name}/offsets/t/0").strip() in (b"", b"0"), name

    allow_log("ended by signal|killed|SIGKILL")
    os.kill(follower.pid, signal.SIGKILL)
    expect(b" 1")
    coordinator.kill()
    expect(b"23456\n")
    expect(b"paid 7\npaid 8\n")
