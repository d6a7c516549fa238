#!/usr/bin/env python3
# flags: slow
# An unused transactional ID expires automatically, but never while a session is open. In a cluster,
# it disappears from all mounts.
from three import *

LIMIT = ("--set", "transactional.id.expiration.ms=500")


def make(directory):
    """Creates the ID's directory, which may expire before mkdir returns."""
    with contextlib.suppress(FileExistsError, FileNotFoundError):
        os.mkdir(directory)


def session(directory):
    while True:
        make(directory)
        with contextlib.suppress(FileNotFoundError):
            return open(directory + "/control", "r+b", buffering=0)


def check(mounts):
    ids = [mount + "/transactions/" for mount in mounts]
    make(ids[0] + "unused")
    with session(ids[-1] + "used") as control:
        for path in ids:
            wait_until(lambda path=path: os.listdir(path) == ["used"], 30, "the unused one goes")
        for command in (b"begin", b"commit"):
            control.write(command)
    for path in ids:
        wait_until(lambda path=path: not os.listdir(path), 30, "so does the other one")
        assert_errno("ENOENT", os.stat, path + "used")
    with session(ids[0] + "used") as control:
        assert_eq(b"1\n", control.read(10), "sessions of another one of that name")


with Broker() as broker:
    os.mkdir(MNT + "/transactions/old")
    used = os.stat(MNT + "/transactions/old").st_mtime
    broker.kill()
    broker.start()
    assert abs(os.stat(MNT + "/transactions/old").st_mtime - used) < 1, "a start knows when"
    broker.stop()
    broker.options = LIMIT
    broker.start()
    check([MNT])
with Cluster(*LIMIT) as cluster:
    check([node.mnt for node in cluster])
