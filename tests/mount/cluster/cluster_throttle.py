#!/usr/bin/env python3
# flags: slow timeout=120
# The bandwidth limit holds back a move, but neither in-sync replicas nor a restarted broker.
# A dynamic limit applies to a move that is already running.
from clients import Kafka
from kafka_administration import BROKER, DELETE, SET, Administrator
from three import *

CHUNK = (b"x" * 1023 + b"\n") * 128
RATE = 2 << 20


def control(text):
    with opened(cluster[1].path("cluster/control"), os.O_WRONLY) as fd:
        os.write(fd, text.encode())


def fill(name, cnt):
    for _ in range(cnt):
        cluster[1].append(f"topics/{name}/0", CHUNK)


def isr(name):
    return sorted(cluster[1].status(name)[0]["isr"].split(","))


def place(name, nodes):
    control(f"reassign {name} 0 {nodes}")
    wait_until(lambda: cluster[1].status(name)[0]["replicas"] == nodes, 60, f"{name} has moved")


def is_paused(cnt):
    return cluster[1].read("cluster/control") == b"reassign t 0 1,3 0 of %d\n" % (cnt * len(CHUNK))


def limit(node, setting):
    node.stop()
    node.argv[-1] = setting
    node.start()
    node.wait_ready()


def set_rate(client, node, side, rate):
    assert_eq(0, client.alter(node, (f"{side}.replication.throttled.rate",
                                     DELETE if rate is None else SET, rate), kind=BROKER))
    cluster.converge()


def copied_after_fill(cnt):
    """Adds 16 chunks to make `cnt`, and returns the progress that the leader then reports."""
    def report():
        return cluster[1].read("cluster/control").split()

    fill("d", 16)
    wait_until(lambda: report()[-1:] == [b"%d" % (cnt * len(CHUNK))], 10, "the move is running")
    return int(report()[-3])


def check_dynamic(client):
    control("create d replication.factor=2 min.insync.replicas=1")
    place("d", "1,2")
    control("elect d")
    fill("d", 16)
    control("reassign d 0 1,3")
    assert_eq(0, copied_after_fill(32))

    # A response has only one batch, which overdraws this rate for days.
    set_rate(client, "1", "leader", "1")
    wait_until(lambda: int(cluster[1].read("cluster/control").split()[-3]), 10, "it has begun")
    assert 0 < copied_after_fill(48) < 2 * len(CHUNK)

    set_rate(client, "", "follower", "0")
    set_rate(client, "1", "leader", str(2**63 - 1))
    assert 0 < copied_after_fill(64) < 8 * len(CHUNK)

    set_rate(client, "", "follower", None)
    wait_until(lambda: not cluster[1].read("cluster/control"), 60, "the move has finished")
    assert_eq(CHUNK * 64, cluster[3].read("topics/d/0"))
    set_rate(client, "1", "leader", None)


with Cluster("--set", "offsets.topic.num.partitions=1", "--set",
             "leader.replication.throttled.rate=0") as cluster:
    with Kafka(mount=cluster[1].mnt) as gateway:
        check_dynamic(Administrator(gateway.port))

    control("create t replication.factor=2 min.insync.replicas=1")
    place("t", "1,2")
    control("elect t")
    fill("t", 32)
    control("reassign t 0 1,3")
    fill("t", 16)
    cluster[2].stop()
    fill("t", 16)
    cluster[2].start()
    cluster[2].wait_ready()
    wait_until(lambda: isr("t") == ["1", "2"], 30, "the restarted broker has caught up")
    wait_until(lambda: is_paused(64), 10, "nothing is copied")

    # The limit of the receiving broker applies too.
    for number in (2, 1):
        limit(cluster[number], "follower.replication.throttled.rate=0")
    wait_until(lambda: isr("t") == ["1", "2"], 30, "both old replicas are back")
    fill("t", 1)
    wait_until(lambda: is_paused(65), 10, "nothing is copied")
    for number in (2, 1):
        limit(cluster[number], f"follower.replication.throttled.rate={RATE}")
    wait_until(lambda: not cluster[1].read("cluster/control"), 60, "the move has finished")
    assert_eq(CHUNK * 65, cluster[3].read("topics/t/0"))
