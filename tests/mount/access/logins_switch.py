#!/usr/bin/env python3
# flags: slow
# A change from `logins open` to `logins private` applies on every broker, also to a thin mount's
# open files and listings.
import os

from clients import Kafka, short
from health import await_problem
from kafka_wire import Connection, array, pack
from logins import set_logins
from quotas import prepare_users
from t import CASE_DIR, assert_eq, assert_errno, opened
from thin import Gateway, ThinMount
from three import Cluster

DIRECTORIES = "topics", "groups", "schemas", "transactions"
BROKER = 4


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


prepare_users()
os.umask(0o022)
with Cluster(nodes=(1, 2), listed=(1, 2)) as cluster:
    first, second = cluster
    for directory in DIRECTORIES:
        os.mkdir(first.path(directory + "/secret"))
    first.append("topics/secret/0", b"record\n")
    set_logins("open", first.mnt)
    cluster.converge("secret")
    with (Gateway(data=CASE_DIR + "/data2") as gateway,
          ThinMount("thin", gateway.url, uid=1001) as thin):
        assert_eq([["secret"]] * len(DIRECTORIES), names_on(thin))
        # This request replaces all other dynamic settings.
        with Kafka(mount=first.mnt) as kafka:
            Connection(kafka.port).ask(33, 0, array(pack("b", BROKER) + short(b"") + array()) +
                                       b"\0")
        assert b"logins=open" in first.read("cluster/overrides")

        with opened(thin.path("topics/secret/0"), os.O_RDONLY) as fd:
            assert_eq(b"record\n", os.read(fd, 7))
            set_logins("private", first.mnt)
            first.append("topics/secret/0", b"later\n")
            cluster.converge("secret")
            assert_errno("EACCES", os.read, fd, 100)

        first.append("topics/secret/config", b"min.insync.replicas=3\n")
        await_problem("under-min-isr", mount=second.mnt)
        await_problem("hidden", "more", "may not see: 1;", thin.mnt)
        check_private(thin)
