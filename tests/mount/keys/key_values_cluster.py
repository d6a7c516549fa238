#!/usr/bin/env python3
# On every kind of mount, the leader decides in open() whether a value can be written, and which
# creation with O_EXCL wins.
import fcntl
from concurrent.futures import ThreadPoolExecutor

from t import *
from thin import Gateway, ThinMount
from three import Cluster, Mount

CREATE = os.O_WRONLY | os.O_CREAT | os.O_EXCL
REPLACE = os.O_WRONLY | os.O_CREAT | os.O_TRUNC


def create(node, key) -> int | None:
    try:
        return os.open(node.path(f"topics/t/keys/{key}/value"), CREATE)
    except FileExistsError:
        return None


def check_race(key: int) -> None:
    with ThreadPoolExecutor(len(mounts)) as pool:
        (fd,) = filter(None, pool.map(create, mounts, [key] * len(mounts)))
    assert_eq(b"", leader.read(f"topics/t/keys/{key}/all"))
    os.write(fd, b"won")
    os.close(fd)
    for node in mounts:
        assert not create(node, key)
        assert_eq(b"won\n", node.read(f"topics/t/keys/{key}/all"))


def error_of_append(name: str) -> str | None:
    try:
        client.append(f"topics/{name}/by-key/probe", b"x\n")
    except OSError as e:
        return errno.errorcode[e.errno]
    return None


def check_rejected(error: str, name: str) -> None:
    wait_until(lambda: error_of_append(name) == error, 30)
    for node in *others, client, thin:
        for key, flags in (0, REPLACE), ("new", CREATE):
            assert_errno(error, os.open, node.path(f"topics/{name}/keys/{key}/value"), flags)


with Cluster() as cluster, contextlib.ExitStack() as stack:
    client = stack.enter_context(Mount("client", [node.port for node in cluster]))
    for line in b"create t min.insync.replicas=3", b"create single replication.factor=1":
        client.append("cluster/control", line + b" key.index=true num.partitions=1\n")
    cluster.converge(mounts=(client,))
    cluster.wait_in_sync("t")
    cluster.converge("t", "single", mounts=(client,))
    for name in "t", "single":
        os.chmod(client.path("topics/" + name), 0o777)
    leader, full = (cluster[int(client.status(name)[0]["leader"])] for name in ("t", "single"))
    others = [node for node in cluster if node is not full]
    gateway = stack.enter_context(Gateway(data=others[0].data))
    thin = stack.enter_context(ThinMount("thin", gateway.url))
    mounts = leader, cluster[leader.number % 3 + 1], client, thin
    for number in range(5):
        check_race(number)
    for mount in mounts:
        for name in "value", "all":
            with opened(mount.path("topics/t/keys/0/" + name), os.O_RDONLY) as file:
                assert_errno("ENOLCK", fcntl.flock, file, fcntl.LOCK_EX)
        with opened(mount.path("topics/t/keys/0/all"), os.O_WRONLY | os.O_APPEND) as file:
            assert_errno("ENOLCK", fcntl.lockf, file, fcntl.LOCK_EX)

    # The claim outlasts a reload of its mount, and ends with a failure.
    file = create(client, "held")
    client.reload()
    assert not create(leader, "held")
    assert_errno("EINVAL", os.write, file, b"\0")
    assert_errno("EINVAL", os.close, file)
    os.close(wait_until(lambda: create(leader, "held")))
    assert_eq(b"\n", leader.read("topics/t/keys/held/all"))

    full.stop()
    # A leader that does not know this yet would accept the probe, and wait for the broker.
    wait_until(lambda: all(b"state=down" in node.read("cluster/brokers") for node in others))
    check_rejected("EROFS", "t")
    full.argv += "--set", f"disk.reserve.bytes={2**62}"
    full.start()
    full.wait_ready()
    wait_until(lambda: all(node.status("single")[0]["leader"] == str(full.number)
                           for node in (*cluster, client)))
    check_rejected("ENOSPC", "single")
