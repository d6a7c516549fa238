#!/usr/bin/env python3
# flags: slow timeout=90
# A failover of the controller sends no Kafka client away. A broker that is left alone does so only
# for a client that keeps asking for metadata, and still serves committed records to a new consumer.
from three import *
from clients import *
from kafka_wire import Connection, array, error_at, pack

METADATA, HEARTBEAT = 3, 12
UNKNOWN_MEMBER, NO_LEADER = 25, 5
TOPIC = array(short(b"t"))
BEAT = short(b"g") + pack("i", 1) + short(b"m")


def controller_of(node):
    return int(re.match(rb"id=(\d+)", node.read("cluster/controller"))[1])


def partition_error(response):
    """The response has one partition with three replicas."""
    return error_at(response, response.rindex(short(b"t") + b"\0") + 8)


def has_failed_over():
    assert_eq(0, partition_error(via.ask(METADATA, 1, TOPIC)))
    assert_eq(UNKNOWN_MEMBER, error_at(via.ask(HEARTBEAT, 0, BEAT), 0))
    return controller_of(survivor) not in (0, controller)


with Cluster("--set", "broker.session.timeout.ms=1500") as cluster:
    controller = controller_of(cluster[1])
    survivor, third = (node for node in cluster if node.number != controller)
    survivor.append("cluster/control", b"create t\n")
    cluster.wait_in_sync("t")
    survivor.append("topics/t/0", b"one\n")
    with Kafka(mount=survivor.mnt) as kafka:
        via = Connection(kafka.port)
        pid = cluster[controller].pid
        os.kill(pid, signal.SIGSTOP)
        try:
            wait_until(has_failed_over, 30, "there is a new controller")
        finally:
            os.kill(pid, signal.SIGCONT)
        cluster.wait_in_sync("t")

        kill_together(cluster[controller], third)
        wait_until(lambda: b" coordinators=unreachable" in survivor.read("cluster/controller"), 30)
        assert_eq([0, 0, 0, NO_LEADER, None], [response and partition_error(response) for response
                                               in kafka.ask_all(METADATA, 1, [TOPIC] * 5)])
        assert_eq([(NOT_LEADER, -1)], kafka.produce(b"t", batch_of([b"two"])))
        assert_eq(b"one\n", kafka.kcat("-C", "-t", "t", "-o", "0", "-c", "1"))
