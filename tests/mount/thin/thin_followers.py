#!/usr/bin/env python3
# flags: slow waits timeout=120
"""Idle followers on a thin mount get the first record after a reload, even if retention has deleted
the records of other keys meanwhile."""

import os
import pathlib

from families import Follower
from t import MNT, TOPICFS, Broker, append, make_topic, read, run, skip, sleep_in_mount, wait_until
from thin import Gateway, ThinMount

UUTILS = os.environ["SOURCE"] + "/build/uutils/bin/coreutils"


def wait_for_refresh():
    """The idle mount sleeps until its next refresh, so only a refresh lengthens its timeout."""
    process = pathlib.Path(f"/proc/{mount.process.pid}")
    timeouts_ms = []

    def has_refreshed():
        args = [int(word, 16) for word in (process / "syscall").read_text("ascii").split()[1:5]]
        is_idle = len(args) == 4 and 1000 < args[3] <= 60000
        if is_idle and "eventpoll" in os.path.realpath(process / f"fd/{args[0]}"):
            timeouts_ms.append(args[3])
        return timeouts_ms and timeouts_ms[-1] > min(timeouts_ms)

    wait_until(has_refreshed, 60, "the mount refreshes its readers")
    # This request follows the refresh to the broker and back.
    os.statvfs(mount.mnt)


def stream_passes_deleted_records():
    with Follower("cat", mount.path("topics/t/keys/a/all@earliest")) as cat:
        append("t/keys/a/all", b"first\n")
        cat.wait_for(b"first\n")
        wait_until(lambda: sleep_in_mount(cat.process.pid))
        os.statvfs(mount.mnt)
        append("t/keys/b/all", b"other\n")
        run("echo delete-records t 0 latest > ../cluster/control")
        wait_until(lambda: not read("t/0"))
        wait_for_refresh()
        run(TOPICFS, "reload", MNT, cwd="/")
        append("t/keys/a/all", b"second\n")
        cat.wait_for(b"second\n")


def tail_continues():
    # The thin mount could not confirm a reload, so the command needs the broker's mount.
    assert b"is a thin mount" in run("sh", "-c", '"$@" 2>&1', "sh", TOPICFS, "reload", mount.mnt,
                                     status=1, cwd="/")
    with Follower(UUTILS, "tail", "-f", mount.path("topics/t/keys/a/all")) as tail:
        tail.wait_for(b"second\n")
        for record in b"third\n", b"fourth\n":
            run(TOPICFS, "reload", MNT, cwd="/")
            os.statvfs(mount.mnt)
            append("t/keys/a/all", record)
            tail.wait_for(record)


if not os.path.exists(UUTILS):
    skip("make test-slow builds uutils")
with Broker(), Gateway() as gateway, ThinMount("thin", gateway.url) as mount:
    make_topic("t", 1, "key.index=true")
    stream_passes_deleted_records()
    tail_continues()
