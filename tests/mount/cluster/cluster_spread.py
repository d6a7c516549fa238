#!/usr/bin/env python3
# flags: slow timeout=120
# With 64 groups, every broker coordinates some. Offsets and an open stream survive the switch.
# Groups work on every mount and for Kafka clients, and transactions commit the offsets of groups
# on other brokers, also after those brokers have crashed.
from three import *
from clients import *
from openmetrics import read_metrics

import confluent_kafka
from confluent_kafka import TopicPartition

GROUPS = [f"g{i}" for i in range(64)]
SOME = GROUPS[:9]


def shares():
    return [read_metrics(node.mnt)[0]["topicfs_groups_coordinated"] for node in cluster]


def offset(node, group):
    return int(node.read(f"groups/{group}/offsets/in/0").split()[0])


def put_offset(node, group, line):
    with opened(node.path(f"transactions/t/offsets/{group}"), os.O_WRONLY) as fd:
        os.write(fd, line)


def commit_through_files(node):
    os.mkdir(node.path("transactions/t"))
    with opened(node.path("transactions/t/control"), os.O_RDWR) as control:
        for group in SOME:
            os.write(control, b"begin")
            assert_errno("EINVAL", put_offset, node, group, b"in 0 99\n")
            os.write(control, b"abort")
        os.write(control, b"begin")
        for group in SOME:
            put_offset(node, group, b"in 0 2\n")
        assert_eq([1] * len(SOME), [offset(node, group) for group in SOME])
        os.write(control, b"commit")
        assert_eq([2] * len(SOME), [offset(node, group) for group in SOME])


def kafka_consumer(kafka, group):
    return confluent_kafka.Consumer({"bootstrap.servers": kafka.address, "group.id": group,
                                     "enable.auto.commit": False})


def commit_through_kafka(kafka, node, victim):
    consumers = [kafka_consumer(kafka, group) for group in SOME]
    p = confluent_kafka.Producer({"bootstrap.servers": kafka.address, "transactional.id": "k"})
    p.init_transactions(30)
    for at, finish in ((4, p.abort_transaction), (3, p.commit_transaction)):
        p.begin_transaction()
        for each in consumers:
            p.send_offsets_to_transaction([TopicPartition("in", 0, at)],
                                          each.consumer_group_metadata(), 30)
        if at == 3:
            victim.kill()
        for group in SOME:
            assert "pending" in json.loads(node.read(f"groups/{group}/state")), group
            assert_eq(2, offset(node, group))
        finish(30)
    for each in consumers:
        assert_eq(3, each.committed([TopicPartition("in", 0)], 30)[0].offset)
        each.close()


with Cluster() as cluster, Mount("client", [node.port for node in cluster]) as client:
    one = cluster[1]
    os.mkdir(one.path("topics/in"))
    one.append("topics/in/0", b"a\nb\nc\nd\n")
    for name in GROUPS[:-1]:
        os.mkdir(client.path(f"groups/{name}"))
    for name in GROUPS[:len(SOME) + 1]:
        client.append(f"groups/{name}/config", b"commit=manual\n")
        client.append(f"groups/{name}/commit", b"in 0 1\n")
    assert_eq([0, 0, 63], sorted(shares()))
    reader = GROUPS[len(SOME)]
    with opened(client.path(f"groups/{reader}/topics/in"), os.O_RDONLY) as stream:
        assert_eq(b"b\nc\nd\n", os.read(stream, 100))
        client.append(f"groups/{reader}/commit", b"in 0 4\n")
        os.mkdir(client.path(f"groups/{GROUPS[-1]}"))
        wait_until(lambda: min(found := shares()) > 10 and sum(found) == 64, 30,
                   "every broker coordinates groups")
        one.append("topics/in/0", b"e\n")
        assert_eq(b"e\n", os.read(stream, 100))
        assert_eq(1, len(os.listdir(one.path(f"groups/{reader}/members"))))
        assert_errno("EBUSY", os.rmdir, one.path(f"groups/{reader}"))
    for each_node in (*cluster, client):
        assert_eq([1] * len(SOME), [offset(each_node, name) for name in SOME])
    commit_through_files(client)
    with Kafka(mount=client.mnt) as gateway:
        owner = int(one.status("__consumer_offsets")[0]["leader"])
        lost = next(node for node in cluster if node.number != owner)
        commit_through_kafka(gateway, client, lost)
    lost.start()
    lost.wait_ready()
    for name in SOME:
        assert_eq(3, offset(lost, name))
        os.rmdir(client.path(f"groups/{name}"))
