#!/usr/bin/env python3
# A cluster of 0.4.0 keeps the settings of its files and its dynamic settings. It shares them once
# the upgrade is finalized, and a broker can be downgraded before that.
from clients import Kafka
from health import await_problem, matching
from kafka_administration import BAD_REQUEST, BROKER, SET, Administrator
from shared_settings import await_deletion, await_setting, check_kept, fill, setting, write_file
from three import *

APPEND = 2
OLD = release("47e0a9ce")


def alter(node: Node, resource: str, *change) -> int:
    with Kafka(mount=node.mnt) as kafka:
        return Administrator(kafka.port).alter(resource, change, kind=BROKER)


def install(node: Node, binary: str) -> None:
    node.install(binary)
    node.reload()


cluster = Cluster("--set", "log.retention.check.interval.ms=20", "--set", "upgrade.finalize=manual",
                  "--set", "offsets.topic.num.partitions=1")
first, second, third = cluster
for node in cluster:
    node.install(OLD)
    write_file(node, "log.retention.ms=-1", "offsets.retention.minutes=60",
               "delete.topic.enable=" + str(node is not second))
with cluster:
    first.append("cluster/control", b"finalize\n")
    fill(cluster, "t")
    assert_eq(0, alter(third, "3", "log.cleaner.delete.retention.ms", SET, "999999999"))
    install(first, TOPICFS)
    assert b"\nsync=" not in first.read("topics/t/config"), "0.4.0 would reject that listing"
    # This command has a hash of the dynamic settings, which both releases must compute alike.
    assert_eq(0, alter(second, "", "log.cleanup.policy", APPEND, "delete"))
    cluster.converge()
    assert b"log.cleanup.policy=delete" in first.read("cluster/overrides")
    for node in second, third:
        install(node, TOPICFS)
    assert_eq("true", setting(first, "delete.topic.enable"))
    assert_errno("ENOTSUP", first.append, "cluster/control", b"set trash.retention.ms=1h\n")
    with Kafka(mount=first.mnt) as kafka:
        assert_eq(0, Administrator(kafka.port).replace("", {"log.roll.ms": "999999"}, kind=BROKER))
    assert not matching("setting-ignored", mount=first.mnt)
    install(third, OLD)
    install(third, TOPICFS)

    def finalizes() -> bool:
        with contextlib.suppress(OSError):
            first.append("cluster/control", b"finalize\n")
            return True
        return False
    wait_until(finalizes, 30)
    await_setting(cluster, "log.retention.ms", "-1 broker.1=-1 broker.2=-1 broker.3=-1")
    await_setting(cluster, "offsets.retention.minutes", "60 broker.1=60 broker.2=60 broker.3=60")
    await_setting(cluster, "delete.topic.enable",
                  "false broker.1=true broker.2=false broker.3=true")
    await_setting(cluster, "log.sync", "true broker.1=true broker.2=true broker.3=true")
    wait_until(lambda: b"\nsync=true\n" in first.read("topics/t/config"))
    assert_eq("999999999", setting(first, "log.cleaner.delete.retention.ms").split()[0])
    assert_eq(BAD_REQUEST, alter(third, "3", "log.retention.ms", SET, "1"))
    assert_eq(BAD_REQUEST, alter(third, "", "delete.topic.enable", SET, "true"))

    write_file(first, "log.retention.ms=1")
    first.reload()
    await_problem("setting-ignored", "brokers/1", r"log\.retention\.ms=1,", second.mnt)
    check_kept(cluster, "t")
    second.append("cluster/control", b"set log.retention.ms=1\n")
    await_deletion(cluster, "t")
