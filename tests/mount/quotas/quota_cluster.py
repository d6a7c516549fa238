#!/usr/bin/env python3
# flags: slow
# Each broker and client-only mount has its own budgets. A request that is forwarded to a leader or
# a coordinator counts once, where the client is. The partition quota holds for the whole cluster.
import struct

from clients import Kafka
from kafka_wire import Connection, Transactional, batch, produce_body, settled
from logins import set_logins
from quotas import *
from three import Cluster, Mount

PRODUCE, CONSUME = "producer_byte_rate", "consumer_byte_rate"
LINE = b"x" * 4999 + b"\n"


def reset():
    set_quotas(f"user={ANNA} {PRODUCE}=1 {CONSUME}=1", mount=cluster[1].mnt)
    cluster.converge(mounts=(remote,))


def check_counted(at, key, size, what, overhead=0):
    assert_counted(ANNA, key, size, f"{what} at {at.mnt}", at.mnt, overhead)
    for node in nodes:
        if node is not at:
            assert_eq(0, usage(ANNA, node.mnt)[key]["delay_ms"], f"{what} at {node.mnt}")


def append_line(node):
    return write_to(node.path("topics/t/0"), LINE)


def ship(node):
    return write_to(node.path(f"topics/t/producers/of{os.getpid()}"), LINE, os.O_CREAT)


def transact(node):
    name = node.path(f"transactions/of{os.getpid()}")
    os.mkdir(name)
    with opened(name + "/control", os.O_RDWR) as control:
        os.write(control, b"begin")
        size = write_to(name + "/topics/t/0", LINE)
        os.write(control, b"commit")
    return size


def read_once(path):
    with opened(path, os.O_RDONLY) as fd:
        return len(os.read(fd, 5000))


def check_mount(node):
    for call in (append_line, ship, transact):
        reset()
        check_counted(node, PRODUCE, as_user(ANNA, call, node), call.__name__)
    for name in ("topics/t/0", *(f"groups/{g}/topics/t@commit=next-read" for g in "gq")):
        reset()
        check_counted(node, CONSUME, as_user(ANNA, read_once, node.path(name)), name)


def check_kafka(node):
    with Kafka("--tokens", TOKENS, mount=node.mnt) as kafka, contextlib.closing(
            Connection(kafka.port, str(ANNA), str(ANNA))) as c:
        producer = Transactional(c, b"tx%d" % node.number)
        assert_eq(0, settled(producer.begin))
        reset()
        records = batch([LINE], producer.id, 0, True, producer.epoch)
        response = c.ask(0, 3, produce_body(b"t", records, producer.name))
        assert_eq(0, struct.unpack_from(">h", response, -22)[0])
        assert_eq(True, struct.unpack(">i", response[-4:])[0] > 4800000, "throttle_time_ms")
        check_counted(node, PRODUCE, len(LINE), "a Kafka transaction", 100)
        assert_eq(0, settled(producer.commit))


def check_partitions():
    set_quotas(f"user={BOB} partitions=2", mount=cluster[2].mnt)
    racers = [start_as(BOB, os.mkdir, node.path(f"topics/race{i}"))
              for i, node in enumerate(nodes * 3)]
    errors = []
    for racer in racers:
        with racer:
            try:
                racer.result()
            except OSError as e:
                errors.append(e.errno)
    assert_eq([errno.EDQUOT] * (len(racers) - 2), errors)


prepare_users()
with Cluster() as cluster, Mount("web", [cluster[1].port]) as remote:
    nodes = [*cluster, remote]
    set_logins("open", cluster[1].mnt)
    for directory in ("topics/t", "groups/g", "groups/q"):
        os.mkdir(cluster[1].path(directory))
    cluster[1].append("groups/q/config", b"mode=queue\n")
    for each in nodes:
        check_mount(each)
    for each in cluster:
        check_kafka(each)
    check_partitions()
