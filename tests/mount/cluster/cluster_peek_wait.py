#!/usr/bin/env python3
# flags: waits timeout=120
# On every mount, a file with peek survives a failover. Neither peek nor wait= takes an offline
# partition for an empty one.
from t import *
from three import *

TEXT = b"".join(b"%09d\n" % n for n in range(30000))


def finish(fd: int, got: bytearray) -> bool:
    """Reads to the end. Returns False if the failover outlasts request.timeout.ms."""
    try:
        while data := os.read(fd, 65536):
            got += data
    except OSError as e:
        assert_eq(errno.EHOSTUNREACH, e.errno)
        return False
    return True


with Cluster() as cluster, Mount("m", [n.port for n in cluster]) as m:
    os.mkdir(m.path("topics/t"))
    os.mkdir(m.path("groups/g"))
    m.append("cluster/control", b"create single num.partitions=3 replication.factor=1\n")
    m.append("topics/t/0", TEXT)
    m.append("groups/g/commit", b"t 0 1\n")
    cluster.converge("t", "single")
    files = {}
    for mount in (m, *cluster):
        assert_eq(b"", mount.read("topics/single/all@earliest,wait=10ms"))
        assert_eq(b"", mount.read("groups/g/topics/single@peek"))
        fd = os.open(mount.path("groups/g/topics/t@peek"), os.O_RDONLY)
        files[mount] = fd, bytearray(os.read(fd, 15))

    def check_file(mount: Node) -> None:
        fd, got = files[mount]
        wait_until(lambda: finish(fd, got), 30)
        os.close(fd)
        assert got == TEXT[10:]

    def coordinator() -> Node:
        return cluster[int(m.status("__consumer_offsets")[0]["leader"])]

    first = coordinator()
    first.reload()
    check_file(first)
    del files[first]
    cluster.wait_in_sync("__consumer_offsets")
    cluster.wait_in_sync("t")
    dead = coordinator()
    if dead in files:
        os.close(files.pop(dead)[0])
    dead.kill()
    for mount in files:
        check_file(mount)

    # The short timeout starts only here, because it also limits the setup and a reload.
    for mount in (dead, *(node for node in cluster if node is not dead), m):
        if mount is not dead:
            mount.stop()
        mount.argv += ["--set", "request.timeout.ms=2000"]
        mount.start()
        mount.wait_ready()
        cluster.converge(mounts=(m,))
        cluster.wait_in_sync("__consumer_offsets")
        cluster.wait_in_sync("t")
    dead.kill()
    wait_until(lambda: any(part["leader"] == "0" for part in m.status("single")), 30)
    cluster.converge(mounts=(m,))

    names = ("topics/single/all@earliest,wait=10ms", "groups/g/topics/single@peek")
    for reader in [Child(mount.read, name) for mount in files for name in names]:
        assert_errno("EHOSTUNREACH", reader.result, 30)

    # The last broker has a replica, but cannot know that it is complete.
    last, other = (node for node in cluster if node is not dead)
    with opened(last.path("topics/t/0@latest,wait=10ms"), os.O_RDONLY) as fd:
        other.kill()
        wait_until(lambda: not finish(fd, bytearray()), 30)
        assert b"cannot tell whether partition 0 has new records" in last.read("errors")
