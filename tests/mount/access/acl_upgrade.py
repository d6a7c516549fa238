#!/usr/bin/env python3
"""Users, ACLs and quotas are rejected while a broker or a client-only mount runs release 29e0ce5.
A reload between that release and this one never leaves a mount without permission checks."""

import errno
import os
import shutil
import subprocess

from t import CASE_DIR, MNT, TOPICFS, Child, assert_eq, assert_errno, run, skip, wait_until
from three import Cluster, Mount

OLD = os.environ["SOURCE"] + "/build/release/29e0ce5/build/topicfs"
CHANGES = {
    "users": b"anna uid=1001\n",
    "acls": b"allow User:anna read topic closed\ndeny User:anna read topic open\n",
    "quotas": b"user=anna partitions=5\n",
}


def can_change(node, name: str) -> bool:
    try:
        node.append("cluster/" + name, CHANGES[name])
    except OSError as e:
        assert_eq(errno.EOPNOTSUPP, e.errno)
        return False
    return True


def read_as_anna(path: str) -> bytes:
    def read() -> bytes:
        os.setgid(1001)
        os.setuid(1001)
        with open(path, "rb") as f:
            return f.read()

    return Child(read).result()


def make_topics(mount: str) -> None:
    os.mkdir(mount + "/topics/open", 0o755)
    os.mkdir(mount + "/topics/closed", 0o700)


def check_cluster() -> None:
    cluster = Cluster()
    mount = Mount("client", [node.port for node in cluster])
    for each in (*cluster, mount):
        each.argv[0] = OLD
    with cluster, mount:
        make_topics(mount.mnt)
        for each in (*cluster, mount):
            if each is not cluster[1]:
                assert not any(can_change(cluster[1], name) for name in CHANGES)
            each.stop()
            each.argv[0] = TOPICFS
            each.start()
            each.wait_ready()
            cluster.wait_in_sync("open")
        for name in CHANGES:
            wait_until(lambda name=name: can_change(mount, name), 30)
        for each in (*cluster, mount):
            assert_eq(b"", read_as_anna(each.path("topics/closed/0")))
            assert_errno("EACCES", read_as_anna, each.path("topics/open/0"))


def install(program: str) -> None:
    shutil.copy(program, "topicfs.new")
    os.rename("topicfs.new", "topicfs")


def check_reload(first: str, second: str, status: int) -> None:
    install(first)
    argv = [CASE_DIR + "/topicfs", "broker", "--data", f"reload{status}", "--mount", MNT]
    # The old release cannot read a data directory that this version has created.
    with subprocess.Popen([OLD, *argv[1:]], stderr=subprocess.DEVNULL) as creator:
        try:
            wait_until(lambda: os.path.exists(MNT + "/topics"))
        finally:
            creator.terminate()
    with open("reload.log", "ab") as log, subprocess.Popen(argv, stderr=log) as broker:
        try:
            wait_until(lambda: os.path.exists(MNT + "/topics"))
            make_topics(MNT)
            install(second)
            run(TOPICFS, "reload", MNT, status=status)
            assert_errno("EACCES", read_as_anna, MNT + "/topics/closed/0")
            with open(MNT + "/cluster/acls", "ab") as acls:
                acls.write(b"deny User:1001 read topic open\n")
            assert_errno("EACCES", read_as_anna, MNT + "/topics/open/0")
        finally:
            broker.terminate()


if not os.path.exists(OLD):
    skip("make test-slow builds release 29e0ce5")
if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
check_cluster()
check_reload(OLD, TOPICFS, 0)
check_reload(TOPICFS, OLD, 1)
