#!/usr/bin/env python3
# A listing fails clearly while only release 0.4.0 has the partition. Each release ignores the index
# files of the other, also after the other has changed the log.
import glob

from t import *
from three import Cluster, release

OLD = release("47e0a9ce")
KEYS = [f"k{n:03}" for n in range(300)]


def write(keys, value):
    other.append("topics/t/0.json", b"".join(
        b'{"key":"%s","value":%s}\n' % (key.encode(), value) for key in keys))


def switch(node, binary):
    node.install(binary)
    node.restart()
    wait_until(lambda: other.status("t")[0]["leader"] == str(host.number), 30, "t is online")


def files(pattern):
    return glob.glob(f"{host.data}/t-0/{pattern}")


cluster = Cluster()
for each in cluster:
    each.install(OLD)
with cluster:
    cluster[1].append("cluster/control", b"create t key.index=true replication.factor=1 "
                                         b"min.insync.replicas=1 segment.bytes=4096\n")
    cluster.converge()
    host = cluster[int(cluster[1].status("t")[0]["leader"])]
    other = cluster[host.number % 3 + 1]
    for turn in b'"1"', b'"2"':
        write(KEYS, turn)
    wait_until(lambda: files("*.keys"))

    switch(other, TOPICFS)
    assert_eq(b"2\n", other.read("topics/t/keys/k007/value"))
    assert_errno("EPROTONOSUPPORT", os.listdir, other.path("topics/t/keys"))
    assert b"too old to list keys" in other.read("errors")

    switch(host, TOPICFS)
    assert_eq(KEYS, os.listdir(other.path("topics/t/keys")))
    wait_until(lambda: not files("*.keys") and not files("*.keyruns"))

    switch(host, OLD)
    assert files("*.keyindex")
    write(KEYS[:100], b"null")
    assert not os.path.exists(host.path("topics/t/keys/k007/value"))
    assert_eq(b"1\n2\n", host.read("topics/t/keys/k107/all"))

    switch(host, TOPICFS)
    for node in host, other:
        assert_eq(KEYS[100:], os.listdir(node.path("topics/t/keys")))
