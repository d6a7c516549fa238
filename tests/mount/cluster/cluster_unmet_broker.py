#!/usr/bin/env python3
# A process does not know the version of a broker that has been down since the process started. It
# uses the formats that the metadata already requires of that broker, and no newer ones.
import errno
import os

from clients import Kafka
from kafka_administration import BAD_CONFIG, SET, Administrator
from t import assert_eq
from three import Cluster, Mount, Node, release

NEEDS_8 = ("cluster/users", b"alice uid=1001\n")
NEEDS_9 = ("cluster/quotas", b"user=1001 groups=5\n")
SETTINGS_OF_8 = {
    "preallocate": "true",
    "file.delete.delay.ms": "5",
    "cleanup.policy": "",
    "unclean.leader.election.enable": "true",
}


def accepts(node: Node, name: str, text: bytes) -> bool:
    try:
        node.append(name, text)
    except OSError as e:
        assert_eq(errno.EOPNOTSUPP, e.errno)
        return False
    return True


def check_new_cluster() -> None:
    with Cluster() as cluster:
        cluster.converge()
        cluster[3].stop()
        with Mount("new", [cluster[1].port]) as mount:
            assert accepts(mount, *NEEDS_8)
            assert accepts(mount, *NEEDS_9)


def check_a5058bed() -> None:
    cluster = Cluster(nodes=(4, 5, 6), listed=(4, 5, 6))
    cluster[6].install(release("a5058bed"))
    with cluster:
        cluster.converge()
        cluster[6].append("cluster/users", b"bob uid=1002\n")
        cluster.converge()
        cluster[6].stop()
        with Mount("mixed", [cluster[4].port]) as mount:
            assert accepts(mount, *NEEDS_8)
            assert not accepts(mount, *NEEDS_9)
        cluster[6].start()
        cluster[6].wait_ready()
        cluster.converge()


def check_29e0ce5() -> None:
    cluster = Cluster(nodes=(7, 8, 9), listed=(7, 8, 9))
    first, _, old = cluster
    old.install(release("29e0ce5"))
    with cluster:
        os.mkdir(first.path("topics/t"))
        cluster.converge()
        old.stop()
        first.stop()
        os.unlink(first.data + "/peer-versions")
        first.start()
        first.wait_ready()
        assert not accepts(first, *NEEDS_8)
        with Kafka(mount=first.mnt) as gateway:
            client = Administrator(gateway.port)
            for name, value in SETTINGS_OF_8.items():
                for dry in (True, False):
                    assert_eq(BAD_CONFIG, client.alter("t", (name, SET, value), dry=dry), name)
            assert_eq(0, client.grow("t", 2))
        old.start()
        old.wait_ready()
        cluster.converge()


check_new_cluster()
check_a5058bed()
check_29e0ce5()
