#!/usr/bin/env python3
# A client-only mount of release 0.2.0 survives the upgrade of everything else. No new format is
# used through another mount, or through a restarted broker that it has not reconnected to yet.
import contextlib
import errno
import os
import signal
from collections.abc import Iterator

from t import TOPICFS, assert_eq, assert_errno, is_stopped, wait_until
from three import Cluster, Mount, Node, release

OLD = release("fc7f0ee8")


def upgrade(node: Node) -> None:
    node.install(TOPICFS)
    node.reload()


@contextlib.contextmanager
def paused(node: Node) -> Iterator[None]:
    os.kill(node.pid, signal.SIGSTOP)
    try:
        wait_until(lambda: is_stopped(node.pid))
        yield
    finally:
        os.kill(node.pid, signal.SIGCONT)


def accepts_new_format(node: Node) -> bool:
    wait_until(lambda: b"\ntopicfs_wire_version 12\n" in node.read("metrics"), 30)
    try:
        node.append("topics/t/config", b"errors.deadletterqueue.group.enable=true\n")
    except OSError as e:
        assert_eq(errno.EOPNOTSUPP, e.errno)
        return False
    return True


def check_follows(mount: Mount, name: str) -> None:
    os.mkdir(mount.path("topics/" + name))
    mount.append(f"topics/{name}/0", b"line\n")
    assert_eq(b"line\n", mount.read(f"topics/{name}/0"))


cluster = Cluster()
one, _, three = cluster
old, new = (Mount(name, [one.port]) for name in ("old", "new"))
for each in three, old:
    each.install(OLD)
with cluster, old:
    check_follows(old, "t")
    cluster.converge()
    assert_errno("ENOTSUP", one.append, "topics/t/0@1", b"expected\n")
    for setting in b"flush.messages=1\n", b"flush.ms=100\n":
        assert_errno("ENOTSUP", one.append, "topics/t/config", setting)
    with paused(old):
        upgrade(three)
        assert not accepts_new_format(three), "through a restarted broker"
    with new:
        assert not accepts_new_format(new), "through another mount"
        check_follows(old, "after")
        upgrade(old)
        wait_until(lambda: accepts_new_format(new), 30, "the new mount uses the new format")
        new.append("topics/t/0@1", b"expected\n")
        check_follows(old, "upgraded")
