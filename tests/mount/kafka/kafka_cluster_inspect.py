#!/usr/bin/env python3
# flags: slow timeout=300
# In a cluster, every gateway reports the controller's quorum and the coordinator's transactions,
# also after a failover. Together the gateways list each transaction once.
from three import *
from clients import *
from kafka_wire import *
from kafka_inspection import Inspector, metadata

NAMES = [f"id {i}" for i in range(30)]


def check_transactions(nodes):
    def listed():
        lists = {n: via[n].transactions() for n in nodes}
        if any(isinstance(found, int) for found in lists.values()):
            return None
        pairs = sorted(pair for found in lists.values() for pair in found)
        return [name for name, _ in pairs] == sorted(NAMES) and lists
    for node, found in wait_until(listed, 60, "each ID is listed once").items():
        for name, state in found:
            assert_eq("Ongoing" if name == NAMES[0] else "Empty", state)
            got = via[node].call(metadata.FindCoordinatorRequest, 3, key=name, key_type=1)
            assert_eq(node, got.node_id)
    for n in nodes:
        got = via[n].transaction(NAMES[0])
        assert_eq((0, x.id, [("t", [0])]),
                  (got.error_code, got.producer_id, [(t.topic, t.partitions) for t in got.topics]))
        assert_eq([[(x.id, 0, 1, 1), (plain, 0, 0, -1)]], via[n].producers("t", 0))


def check_quorum(nodes):
    def is_reported(n):
        got = via[n].quorum()
        if got.error_code:
            return False
        p = got.topics[0].partitions[0]
        assert_eq({(m.number, m.port) for m in cluster},
                  {(m.node_id, m.listeners[0].port) for m in got.nodes})
        assert_eq(3, len({v.replica_directory_id for v in p.current_voters}))
        current = {v.replica_id for v in p.current_voters if v.log_end_offset == p.high_watermark}
        return current == set(nodes) and (
            b"\ntopicfs_active_controller 1" in cluster[p.leader_id].read("metrics"))
    for n in nodes:
        wait_until(lambda n=n: is_reported(n), 60, f"gateway {n} reports the quorum")


def check_log_dirs():
    cluster[1].append("cluster/control", b"create single replication.factor=1\n")
    cluster[2].append("topics/single/0", b"x" * 5000 + b"\n")
    cluster.converge("single")
    wanted = [("single", [0])]
    host = int(cluster[1].status("single")[0]["replicas"])
    assert_eq([n == host for n in NODES], [len(via[n].sizes(wanted)) for n in NODES])
    assert_eq([cluster[n].data for n in NODES], [via[n].log_dir().log_dir for n in NODES])
    # A second gateway displaces the first one, which then appears to host every partition.
    other = host % 3 + 1
    with Kafka(mount=cluster[other].mnt):
        assert 5000 < wait_until(lambda: via[other].sizes(wanted))[0][2] < 6000
        assert_eq(len(NAMES), len(via[other].transactions()))
    wait_until(lambda: not via[other].sizes(wanted), 30, "the first gateway registers again")


def check_without_replica():
    """A client-only mount asks each partition's leader for the idempotent producers."""
    cluster[1].append("cluster/control", b"create wide num.partitions=9\n")
    cluster.wait_in_sync("wide")
    for p in range(9):
        body = produce_body(b"wide", batch([b"x"] * (p + 1), plain, 0), partition=p)
        assert_eq(0, error_at(via[1].ask(0, 3, body), -22))
    with Mount("m", [n.port for n in cluster]) as mount, Kafka(mount=mount.mnt) as gateway:
        client = Inspector(gateway.port)
        assert_eq([[(plain, 0, p, -1)] for p in range(9)], client.producers("wide", *range(9)))
        assert_eq([[(x.id, 0, 1, 1), (plain, 0, 0, -1)], 3], client.producers("t", 0, 1))
        assert_eq((mount.mnt, -1), (client.log_dir().log_dir, client.log_dir().total_bytes))


with Cluster() as cluster, contextlib.ExitStack() as stack:
    kafka = {n: stack.enter_context(Kafka(mount=cluster[n].mnt)) for n in NODES}
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == 3
                           for node in cluster), 30, "the gateways know each other")
    via = {n: Inspector(kafka[n].port) for n in NODES}
    wait_until(lambda: via[1].transactions() == [], 30, "there is a coordinator")
    x, *_ = [Transactional(via[1], name.encode(), 600000) for name in NAMES]
    plain = via[1].new_producer_id()
    assert_eq(0, via[1].produce(b"t", batch([b"1"], plain, 0)))
    assert_eq([0, 0], [x.begin(), x.produce(0, b"2", b"3")])
    cluster.converge("t")
    check_transactions(NODES)
    check_quorum(NODES)
    check_log_dirs()
    check_without_replica()

    lost = int(cluster[1].status("__consumer_offsets")[0]["leader"])
    kafka[lost].stop()
    cluster[lost].kill()
    left = [n for n in NODES if n != lost]
    check_transactions(left)
    check_quorum(left)
