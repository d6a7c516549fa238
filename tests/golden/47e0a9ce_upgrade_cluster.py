#!/usr/bin/env python3
# flags: timeout=120
# This version completes a commit that a cluster of release 0.4.0 has left unfinished. The cluster
# keeps its dynamic settings, and shares the settings of its files. Logins keep their access, and
# `health` says so until an administrator chooses. `logins private` then applies on every broker,
# also to a thin mount's open files and listings. lib/upgrades.py has the contents.
import errno
import glob
import os
import pathlib

from clients import Kafka
from health import await_clear, await_problem, problems
from kafka_administration import BAD_REQUEST, BROKER, SET, Administrator
from lib import releases, upgrades
from lib.upgrades import DIRECTORIES, OFFSETS_MINUTES
from logins import set_logins
from shared_settings import await_setting, check_kept, setting
from t import allow_log, assert_eq, assert_errno, opened, wait_until
from thin import Gateway, ThinMount
from three import Node


def has_record(node: Node) -> bool:
    return any(b"once" in pathlib.Path(path).read_bytes()
               for path in glob.glob(node.data + "/t-?/*.data"))


def has(path: str, expected: bytes) -> bool:
    try:
        return first.read(path) == expected
    except OSError as e:
        assert_eq(errno.EHOSTUNREACH, e.errno)
        return False


def check_commit() -> None:
    wait_until(lambda: all(has(f"topics/t/{i}", b"once\n") for i in range(3)), 30, "the records")
    wait_until(lambda: has("groups/g/offsets/in/0", b"1\n"), 30, "the offset")


def check_settings(admin: Administrator) -> None:
    for name, value in (("log.retention.ms", -1), ("offsets.retention.minutes", OFFSETS_MINUTES),
                        ("log.sync", "true")):
        await_setting(cluster, name, f"{value} broker.1={value} broker.2={value} broker.3={value}")
    await_setting(cluster, "delete.topic.enable",
                  "false broker.1=true broker.2=false broker.3=true")
    wait_until(lambda: b"\nsync=true\n" in first.read("topics/kept/config"))
    for node in cluster:
        for line in (b"broker=all log.cleanup.policy=delete\n", b"broker=all log.roll.ms=999999\n",
                     b"broker=3 log.cleaner.delete.retention.ms=999999999\n"):
            assert line in node.read("cluster/overrides"), line
        assert_eq("999999999", setting(node, "log.cleaner.delete.retention.ms").split()[0])
    assert_eq(BAD_REQUEST, admin.alter("1", ("log.retention.ms", SET, "1"), kind=BROKER))
    assert_eq(BAD_REQUEST, admin.alter("", ("delete.topic.enable", SET, "true"), kind=BROKER))
    check_kept(cluster, "kept")


def names_on(mount: ThinMount) -> list[list[str]]:
    return [[name for name in os.listdir(mount.path(each)) if not name.startswith("__")]
            for each in DIRECTORIES]


def check_private(mount: ThinMount) -> None:
    assert_eq([[]] * len(DIRECTORIES), names_on(mount))
    assert_errno("EACCES", mount.read, "topics/secret/0")
    for path in "metrics", "health", "cluster/partitions", "cluster/stats":
        assert b"secret" not in mount.read(path), path
    for each in DIRECTORIES:
        os.mkdir(mount.path(each + "/own"), 0o777)
        assert_eq(0, os.stat(mount.path(each + "/own")).st_mode & 0o007)
    assert_eq([["own"]] * len(DIRECTORIES), names_on(mount))


def check_logins(admin: Administrator) -> None:
    for node in cluster:
        assert b"logins=upgraded" in node.read("cluster/overrides")
    assert "logins-open" not in str(problems(first.mnt))
    with Gateway(data=second.data) as gateway, ThinMount("thin", gateway.url, uid=1001) as thin:
        assert all("secret" in names for names in names_on(thin))
        await_problem("logins-open", "cluster", mount=first.mnt)
        # This request replaces all other dynamic settings.
        assert_eq(0, admin.replace("", {}, kind=BROKER))
        assert b"logins=upgraded" in first.read("cluster/overrides")

        with opened(thin.path("topics/secret/0"), os.O_RDONLY) as fd:
            assert_eq(b"record\n", os.read(fd, 7))
            set_logins("private", first.mnt)
            first.append("topics/secret/0", b"later\n")
            cluster.converge("secret")
            assert_errno("EACCES", os.read, fd, 100)
        await_clear("logins-open", mount=first.mnt)

        first.append("topics/secret/config", b"min.insync.replicas=4\n")
        await_problem("under-min-isr", mount=second.mnt)
        await_problem("hidden", "more", "may not see: 1;", thin.mnt)
        check_private(thin)


releases.isolate()
allow_log("not fully written to t; retrying")
os.umask(0o022)
shown, cluster = releases.unpack("47e0a9ce_upgrade", "cluster"), upgrades.brokers(3)
first, second, _ = cluster
assert_eq([node.number != shown["away"] for node in cluster], list(map(has_record, cluster)))
releases.set_boot(shown["boot"])
with cluster:
    check_commit()
    releases.wait_until_online(cluster)
    with Kafka(mount=first.mnt) as kafka:
        check_settings(Administrator(kafka.port))
        check_logins(Administrator(kafka.port))
releases.verify(*(node.data for node in cluster))
