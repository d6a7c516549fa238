#!/usr/bin/env python3
# If the files of the brokers disagree about syncing, deletion or access, all brokers use the safest
# value and `health` says so. Editing all files takes effect, and so does `set`.
from health import await_clear, await_problem, matching
from quotas import prepare_users
from shared_settings import await_deletion, await_setting, check_kept, fill, setting, write_file
from thin import Gateway, ThinMount
from three import *

CAREFUL = ("log.retention.hours=-1", "delete.topic.enable=false", "trash.retention.ms=1h",
           "allow.everyone.if.no.acl.found=false", "log.sync=false")
CARELESS = "log.retention.ms=1", "trash.retention.ms=0", "log.sync=false"


def control(node: Node, text: str) -> None:
    node.append("cluster/control", text.encode() + b"\n")
    cluster.converge()


def syncs(node: Node) -> bool:
    return b"sync=false\n" not in node.read("topics/t/config")


def check_safest() -> None:
    fill(cluster, "t")
    check_kept(cluster, "t")
    await_setting(cluster, "log.retention.ms", "-1 broker.1=1 broker.2=1 broker.3=-1")
    await_setting(cluster, "log.sync", "false broker.1=false broker.2=false broker.3=false")
    assert not any(map(syncs, cluster))
    assert_errno("EPERM", os.rmdir, first.path("topics/t"))
    for node in first, second:
        await_problem("setting-ignored", f"brokers/{node.number}", r"log\.retention\.ms=1, ",
                      third.mnt)
    assert not matching("setting-ignored", "brokers/3", third.mnt)
    with Mount("client", [first.port]) as client:
        assert b"retention.ms=-1\n" in client.read("topics/t/config")
        assert_errno("EPERM", os.rmdir, client.path("topics/t"))
        assert_eq("false", setting(client, "allow.everyone.if.no.acl.found").split()[0])


def check_access() -> None:
    control(first, "logins open")
    with (Gateway(data=first.data) as gateway, ThinMount("thin", gateway.url, uid=1001) as thin):
        assert_errno("EACCES", thin.read, "topics/t/0")
        assert_errno("EACCES", thin.append, "cluster/control", b"set log.retention.ms=1\n")
        control(second, "set allow.everyone.if.no.acl.found=true")
        with opened(thin.path("topics/t/0"), os.O_RDONLY) as fd:
            assert_eq(b"x", os.read(fd, 1))
            control(second, "set allow.everyone.if.no.acl.found=")
            first.append("topics/t/0", b"later\n")
            assert_errno("EACCES", os.pread, fd, 6, 3604)


def check_set() -> None:
    for wrong in "log.retention.ms", "log.retention.ms=0", "journal.bytes=0", "logins=open":
        assert_errno("EINVAL", first.append, "cluster/control", f"set {wrong}\n".encode())
    control(second, "set delete.topic.enable=true\nset log.sync=true")
    assert_eq("true dynamic=true broker.1=true broker.2=true broker.3=false",
              setting(first, "delete.topic.enable"))
    assert all(map(syncs, cluster))
    await_problem("setting-ignored", "brokers/3", "log.sync=false, delete.topic.enable=false",
                  first.mnt)
    os.rmdir(first.path("topics/t-control"))
    assert_eq(1, len(os.listdir(first.path("trash/topics"))), "entries of the trash")
    control(second, "set delete.topic.enable=\nset log.sync=")
    assert not any(map(syncs, cluster))


prepare_users()
os.umask(0o022)
cluster = Cluster("--set", "log.retention.check.interval.ms=20",
                  "--set", "offsets.topic.num.partitions=1")
first, second, third = cluster
write_file(first, *CARELESS)
write_file(second, *CARELESS)
write_file(third, *CAREFUL)
with cluster:
    check_safest()
    check_access()
    check_set()

    # The values of a broker that is down still count.
    third.stop()
    first.restart()
    assert_eq("-1 broker.1=1 broker.2=1 broker.3=-1", setting(first, "log.retention.ms"))

    write_file(third, *CARELESS)
    third.start()
    third.wait_ready()
    await_deletion(cluster, "t")
    await_clear("setting-ignored", mount=first.mnt)
    assert "log.retention.ms=1 previous=-1" in first.said()

    write_file(second, *CARELESS, "log.sync=true")
    second.reload()
    await_setting(cluster, "log.sync", "true broker.1=false broker.2=true broker.3=false")
    assert all(map(syncs, cluster))
