#!/usr/bin/env python3
# A commit of records that the log has lost is lowered by its leader epoch, even by a broker that
# started after the recovery. The commits of records that exist stay as they are.
import shutil

from clients import *
from confluent_kafka import Consumer, TopicPartition
from t import *


@contextlib.contextmanager
def consumer():
    with Broker() as broker, Kafka() as kafka, contextlib.closing(Consumer(
            {"bootstrap.servers": kafka.address, "group.id": "g",
             "enable.auto.commit": False})) as client:
        yield broker, client


def positions(client, cnt):
    client.assign([TopicPartition("t", 0, 0)])
    return [TopicPartition("t", 0, m.offset() + 1, leader_epoch=m.leader_epoch())
            for m in client.consume(cnt, 30)]


def commit(client, position):
    client.commit(offsets=[position], asynchronous=False)
    return committed("g", "t")


with consumer() as (broker, client):
    make_topic("t")
    with opened(topic("t/0"), os.O_WRONLY | os.O_APPEND | os.O_SYNC) as fd:
        os.write(fd, b"synced\n")
    os.kill(broker.pid, signal.SIGSTOP)
    wait_until(lambda: is_stopped(broker.pid))
    run("cp", "-a", DATA, DATA + ".synced", cwd="/")
    os.kill(broker.pid, signal.SIGCONT)
    append("t/0", b"lost\nlost\n")
    lost = positions(client, 3)[2]
shutil.rmtree(DATA)
os.rename(DATA + ".synced", DATA)
with Broker():
    append("t/0", b"new\nnew\nnew\n")
with consumer() as (_, client):
    assert_eq(1, commit(client, lost))
    assert_eq([1, 2, 3, 4], [commit(client, position) for position in positions(client, 4)])
