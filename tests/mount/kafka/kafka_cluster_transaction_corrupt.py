#!/usr/bin/env python3
# flags: slow timeout=180
# In a cluster, a transaction whose staged data is corrupt on one replica commits completely. That
# also holds if the coordinator restarts with the corrupt log.
from clients import Kafka
from corrupt import flip
from kafka_wire import Connection, Transactional, settled
from t import allow_log, assert_eq, wait_until
from three import NODES, Cluster


def values(name: str, padding: int) -> list[bytes]:
    return [b"%s-%03d" % (name.encode(), i) + b"." * padding for i in range(20)]


def commits_completely(name: str, padding: int, restarts: bool) -> None:
    cluster[1].append("cluster/control", b"create %s\n" % name.encode())
    cluster.converge()
    p = Transactional(Connection(gateway.port), name.encode())
    assert_eq(0, settled(p.begin))
    for i, value in enumerate(values(name, padding)):
        assert_eq(0, settled(lambda i=i, value=value: p.produce(i, value, topic=name.encode())))
    cluster.wait_in_sync("__consumer_offsets")
    cluster.wait_in_sync("__topicfs_transaction_data")
    owner = cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]
    # The coordinator stops last, so that no other broker takes over.
    for node in sorted(cluster, key=lambda node: node is owner) if restarts else ():
        node.stop()
    assert_eq(1, flip(owner.data, b"%s-015" % name.encode()))
    for node in cluster if restarts else ():
        node.start()
    for node in cluster:
        node.wait_ready()
    p.via = Connection(gateway.port)
    assert_eq(0, settled(p.commit))
    wanted = b"\n".join(values(name, padding)) + b"\n"
    wait_until(lambda: all(cluster[n].read(f"topics/{name}/0") == wanted for n in NODES), 30)


allow_log("ERROR")
with Cluster() as cluster, Kafka(mount=cluster[1].mnt) as gateway:
    commits_completely("small", 0, False)
    commits_completely("large", 40000, False)
    commits_completely("loaded", 0, True)
