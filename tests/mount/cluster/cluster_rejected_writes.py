#!/usr/bin/env python3
# flags: slow
# A transaction never commits after a rejected write, even if its mount is reloaded in between.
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
        for command in b"abort\n", b"begin\n":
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
with (Cluster("--set", "message.max.bytes=1000", nodes=(1,), listed=(1,)) as cluster,
      Mount("client", [cluster[1].port]) as mounted):
    attempt(mounted, "large", LARGE)
    fence(mounted)
    attempt(mounted, "huge", HUGE)
    attempt(mounted, "reloaded", HUGE, reloads=True)
