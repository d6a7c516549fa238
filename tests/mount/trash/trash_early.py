#!/usr/bin/env python3
# flags: timeout=180
# A full disk purges only entries that free useful space, and no more than it needs. Empty topics do
# not push out records, even those on other brokers. Every mount reports an early purge.
import os
import shutil

from health import await_clear, await_problem, matching
from t import (CASE_DIR, DATA, Broker, append, assert_eq, make_topic, read, run, skip, wait_until)
from three import Cluster, Mount
from trash import KEEPS, control, delete, entries

MIB = 1 << 20


def names(**where: str) -> list[str]:
    return [entry.split("@")[0] for entry in entries(**where)]


def fill(name: str, mib: int) -> None:
    for _ in range(4 * mib):
        append(name + "/0", b"x" * (MIB // 4 - 1) + b"\n")
    append(name + "/0", b"x\n")


def use_disk(percent: int) -> None:
    space = os.statvfs(DATA)
    blocks = space.f_bavail - space.f_blocks * (100 - percent) // 100
    if blocks > 0:
        with open(f"{DATA}/other", "ab") as f:
            os.posix_fallocate(f.fileno(), f.tell(), blocks * space.f_frsize)


def is_purged_when_full(name: str) -> bool:
    """Fills the disk at each call, because an earlier purge frees its space in the background."""
    use_disk(95)
    return name not in names()


def a_full_disk_purges_what_helps() -> None:
    control("create cold remote.storage.enable=true remote.upload.interval.ms=100 "
            f"segment.bytes={MIB} local.retention.bytes={MIB}")
    fill("cold", 8)
    wait_until(lambda: int(read("cold/status").split(b"local_bytes=")[1].split()[0]) < 3 * MIB, 60)
    wait_until(lambda: shutil.disk_usage(DATA).used < 3 * MIB, 60)
    delete("cold")
    for name, mib in ("tiny", 0), ("old", 4), ("new", 6):
        make_topic(name)
        fill(name, mib)
        delete(name)
    use_disk(84)
    await_problem("trash-purged", "brokers/1", "trash.max.disk.percent")
    assert_eq(["cold", "tiny", "new"], names())
    wait_until(lambda: b"purged early, because the disk is fuller" in read("../errors"))
    wait_until(lambda: is_purged_when_full("new"), 60)
    # The purge of another topic shows that the broker has considered the others again.
    make_topic("witness")
    fill("witness", 1)
    run("rmdir witness")
    wait_until(lambda: is_purged_when_full("witness"), 60)
    assert_eq(["cold", "tiny"], names())


def discard(mount: Mount, name: str, records: bytes) -> None:
    control(f"create {name} replication.factor=1", mount.mnt)
    if records:
        mount.append(f"topics/{name}/0", records)
    os.rmdir(mount.path("topics/" + name))


if os.geteuid():
    skip("needs root")
os.mkdir(DATA)
os.mkdir(CASE_DIR + "/store")
run("mount", "-t", "tmpfs", "-o", "size=64m", "none", DATA, cwd="/")
try:
    with Broker("--set", "journal.bytes=0", "--set", "disk.reserve.bytes=1000000", "--set",
                f"remote.storage.url=file://{CASE_DIR}/store", "--set",
                "log.retention.check.interval.ms=50") as broker:
        a_full_disk_purges_what_helps()
        broker.restart()
        await_clear("trash-purged")
finally:
    run("umount", "-l", DATA, cwd="/")

with (Cluster(*KEEPS, "--set", "trash.max.partitions=3") as cluster,
      Mount("client", [node.port for node in cluster]) as client):
    for letter in "abcdef":
        discard(client, letter, b"x\n" if letter in "abc" else b"")
    wait_until(lambda: len(names(mount=client.mnt)) <= 3, 60)
    assert_eq(list("abc"), names(mount=client.mnt))
    assert_eq([], matching("trash-purged", mount=client.mnt))
    discard(client, "g", b"x\n")
    for node in *cluster, client:
        await_problem("trash-purged", text="trash.max.partitions", mount=node.mnt)
    wait_until(lambda: names(mount=client.mnt) == list("bcg"), 60)
