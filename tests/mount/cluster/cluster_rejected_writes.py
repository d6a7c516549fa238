#!/usr/bin/env python3
# A transaction never commits after a rejected write: also if its mount is reloaded in between, and
# if either the mount or the coordinator runs release 0.4.0.
from three import *


def attempt(mount: Node, name: str, bad: bytes, reloads: bool = False) -> None:
    files = f"transactions/{name}"
    os.mkdir(mount.path("topics/" + name))
    os.mkdir(mount.path(files))
    with opened(mount.path(files + "/control"), os.O_RDWR) as control:
        os.write(control, b"begin\n")
        mount.append(f"{files}/topics/{name}/0", b"partial\n")
        with contextlib.suppress(OSError):
            mount.append(f"{files}/topics/{name}/0.msg", bad)
            fail("the write was accepted")
        if reloads:
            mount.reload()
            assert_errno("ECONNABORTED", os.write, control, b"commit\n")
            assert_eq(b"", mount.read(f"topics/{name}/0"))
            return
        assert_errno("ECANCELED", os.write, control, b"commit\n")
        for command in b"abort\n", b"begin strict\n":
            os.write(control, command)
        mount.append(f"{files}/topics/{name}/0", b"whole\n")
        os.write(control, b"commit\n")
    assert_eq(b"whole\n", mount.read(f"topics/{name}/0"))


def fence(mount: Node) -> None:
    """The rejected write of a new session does not hide that the old one is fenced."""
    path = mount.path("transactions/large/control")
    with opened(path, os.O_RDWR) as old:
        os.write(old, b"begin\n")
        with opened(path, os.O_RDWR) as new:
            os.write(new, b"begin\n")
            assert_errno("EMSGSIZE", mount.append, "transactions/large/topics/large/0.msg", HUGE)
            assert_errno("ESTALE", os.write, old, b"commit\n")
            assert_errno("ECANCELED", os.write, new, b"commit\n")


# The writer's mount rejects the first message, and the coordinator the second.
HUGE, LARGE = b"x" * 1044481, b"x" * 2000
for brokers, client in ((TOPICFS, TOPICFS), (release("47e0a9ce"), TOPICFS),
                        (TOPICFS, release("47e0a9ce"))):
    finalize = "auto" if client == TOPICFS else "manual"
    cluster = Cluster("--set", "message.max.bytes=1000", "--set", "upgrade.finalize=" + finalize,
                      nodes=(1,), listed=(1,))
    cluster[1].install(brokers)
    mounted = Mount("client", [cluster[1].port])
    mounted.install(client)
    with cluster, mounted:
        attempt(mounted, "large", LARGE)
        if client == TOPICFS:
            fence(mounted)
            attempt(mounted, "huge", HUGE)
            attempt(mounted, "reloaded", HUGE, reloads=True)
    cluster[1].wipe()
