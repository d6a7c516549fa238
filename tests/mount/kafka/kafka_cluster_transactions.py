#!/usr/bin/env python3
# flags: slow timeout=180
# Transactional producers in a cluster in which each broker has its own `topicfs kafka`. Requests to
# several gateways and to a client-only mount form one transaction, which survives the crash of its
# coordinator and is committed exactly once.
from three import *
from clients import *
from kafka_wire import Connection, Transactional, settled
from openmetrics import read_metrics

import confluent_kafka


def producer(kafka, name):
    p = confluent_kafka.Producer({"bootstrap.servers": kafka.address, "transactional.id": name})
    p.init_transactions(30)
    return p


def send(p, value):
    for partition in range(3):
        p.produce("out", value=value, partition=partition)
    assert_eq(0, p.flush(30))


def outs(node):
    return [node.read(f"topics/out/{partition}") for partition in range(3)]


def through_a_mount(cluster):
    made = outs(cluster[1])[0]
    with Mount("client", [node.port for node in cluster]) as client, Kafka(mount=client.mnt) as k:
        p = Transactional(Connection(k.port), b"far")
        assert_eq([0, 0, 3], [p.begin(), p.produce(0, b"far", topic=b"out"), p.offset])
        assert_eq("open", json.loads(client.read("transactions/far/state"))["state"])
        assert_eq(0, p.commit())
        assert_eq(made + b"far\n", client.read("topics/out/0"))


def survives_failover(cluster, kafka):
    """The transaction is large enough to use the data log."""
    owner = int(cluster[1].status("__consumer_offsets")[0]["leader"])
    rest = [n for n in NODES if n != owner]
    made = outs(cluster[1])[0]
    values = [b"%d" % i * 200000 for i in range(4)]
    p = Transactional(Connection(kafka[owner].port), b"q")
    assert_eq([0, 0], [p.begin(), p.offsets(2, b"out")])
    for i, node in enumerate(NODES):
        p.via = Connection(kafka[node].port)
        assert_eq([0, 4 + i], [p.produce(i, values[i], topic=b"out"), p.offset])
    assert_eq(1, read_metrics(cluster[owner].mnt)[0]["topicfs_transactions_open"])
    cluster[owner].kill()
    p.via = Connection(kafka[rest[0]].port)
    for i in (2, 3):
        assert_eq(0, settled(lambda i=i: p.produce(i, values[i], topic=b"out")))
        assert_eq(4 + i, p.offset)
    assert_eq(made, outs(cluster[rest[0]])[0])
    for node in rest:
        p.via = Connection(kafka[node].port)
        assert_eq(0, settled(p.commit))
    assert made + b"\n".join(values) + b"\n" == outs(cluster[rest[1]])[0]
    assert_eq(b"2\n", cluster[rest[0]].read("groups/g/offsets/out/0"))


with Cluster() as cluster, contextlib.ExitStack() as stack:
    kafka = {node: stack.enter_context(Kafka(mount=cluster[node].path(""))) for node in NODES}
    for name in ("in", "out"):
        os.mkdir(cluster[1].path("topics/" + name))
        cluster[1].append(f"topics/{name}/config", b"num.partitions=3\n")
        cluster.wait_in_sync(name)
    wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == 3
                           for node in cluster), 30, "all are known")
    made = b""
    for node in NODES:
        p = producer(kafka[node], "p")
        for commits in (True, False):
            value = b"%d %d" % (node, commits)
            p.begin_transaction()
            send(p, value)
            assert_eq([made] * 3, outs(cluster[node]))
            if commits:
                p.commit_transaction(30)
                made += value + b"\n"
            else:
                p.abort_transaction(30)
        assert_eq([made] * 3, outs(cluster[node]))
    through_a_mount(cluster)
    survives_failover(cluster, kafka)
