#!/usr/bin/env python3
# flags: timeout=240
# A tiered topic of a cluster is deleted and restored under either name, with live Kafka clients, a
# mirror, an open transaction and a broker that is down. Its entry does not block a drain, and a
# purge removes its objects.
import glob
import os

from clients import Kafka  # noqa: F401 (it puts the client libraries on the path)
from confluent_kafka import Consumer, Producer, TopicPartition
from kafka_wire import Connection, Transactional, settled
from sites import Site
from t import CASE_DIR, allow_log, assert_eq, wait_until
from three import Mount
from trash import KEEPS, contents, control, delete, entries

STORE = CASE_DIR + "/store"
TIERED = ("remote.storage.enable=true", "segment.bytes=1024", "local.retention.bytes=0",
          "remote.upload.interval.ms=100", "replication.factor=3")


def send(name: str, value: bytes) -> None:
    results = []
    producer.produce(name, value, partition=0, on_delivery=lambda e, _: results.append(e))
    producer.flush(60)
    assert_eq([None], results)
    expected.append(value)


def consume(name: str, group_id: str) -> bytes:
    """Reads and commits the record at the group's offset."""
    consumer = Consumer(config | {"group.id": group_id, "auto.offset.reset": "earliest",
                                  "enable.auto.commit": False})
    consumer.assign([TopicPartition(name, 0)])
    message = wait_until(lambda: [m for m in consumer.consume(1, 1) if not m.error()], 60)[0]
    consumer.commit(message, asynchronous=False)
    consumer.close()
    return message.value()


def objects() -> list[str]:
    return [p for p in glob.glob(f"{STORE}/*/topics/**", recursive=True) if os.path.isfile(p)]


os.mkdir(STORE)
allow_log("deleted")
expected: list[bytes] = []
with (Site("a", 3, *KEEPS, "--set", f"remote.storage.url=file://{STORE}",
           "--set", "log.retention.check.interval.ms=100",
           "--set", "remote.snapshot.retention.ms=0",
           "--set", "remote.snapshot.interval.ms=100",
           "--set", "auto.create.topics.enable=false") as a,
      Site("b", 1, *KEEPS) as b, Mount("client", [node.port for node in a]) as client):
    one, two, three = a
    config = {"bootstrap.servers": a.address, "log_level": 0,
              "topic.metadata.refresh.interval.ms": 200}
    producer = Producer(config | {"enable.idempotence": True, "compression.type": "zstd"})
    a.create("t", 1, *TIERED)
    for i in range(20):
        send("t", b"%d" % i * 200)
    wait_until(objects, 30, "an upload")
    assert_eq(expected[0], consume("t", "g"))
    link = b.link(a, "topics=t")
    link.wait_copied(a, "t")
    transaction = Transactional(Connection(a.ports[1]), b"open")
    assert_eq(0, settled(transaction.begin))
    assert_eq(0, settled(lambda: transaction.produce(0, b"never committed")))

    three.stop()
    entry = delete("t", mount=client.mnt)
    assert "t" not in producer.list_topics(timeout=30).topics
    assert settled(transaction.commit), "the transaction's topic was deleted"
    assert_eq(expected, contents(entry + "/0").split())
    os.rename(entry, client.path("topics/t"))
    send("t", b"after the first restore")
    three.start()
    three.wait_ready()
    a.wait_in_sync("t")
    assert_eq(expected[1], consume("t", "g"))
    link.wait_copied(a, "t")

    # A deleted mirror is restored as an ordinary topic, and the link copies its source again.
    os.rename(delete("t", mount=b.any.mnt), b.any.path("topics/copy"))
    b.any.append("topics/copy/0", b"writable\n")
    wait_until(lambda: b.has("t"), 30, "the link creates the mirror again")
    link.wait_copied(a, "t")

    # The group and the topic get other names, and their first names are taken.
    one.append("cluster/control", b"spread\n")
    wait_until(lambda: len({p["leader"] for p in one.status("__consumer_offsets")}) == 3, 60)
    old_topic, old_group = delete("t", mount=one.mnt), delete("g", "groups", two.mnt)
    a.create("t", 1, *TIERED)
    one.append("topics/t/0", b"another\n")
    os.rename(old_topic, one.path("topics/u"))
    os.rename(old_group, two.path("groups/h"))
    send("u", b"after the second restore")
    for node in a:
        node.restart(kills=True)
        a.wait_in_sync("u")
    assert_eq((expected[2], b"another"), (consume("u", "h"), consume("t", "g")))
    a.converge("u")
    for node in (*a, client):
        wait_until(lambda n=node: n.read("topics/u/0").splitlines() == expected, 30)

    delete("t", mount=one.mnt)
    entry = delete("u", mount=one.mnt)
    control("drain 3", one.mnt)
    wait_until(lambda: not glob.glob(three.data + "/[tu][.-]*"), 60, "the drain")
    assert_eq(expected, contents(entry + "/0").splitlines())
    control("purge all", client.mnt)
    assert_eq([], entries(mount=one.mnt))
    wait_until(lambda: not objects(), 60, "the objects are deleted")
    wait_until(lambda: not glob.glob(CASE_DIR + "/data?a/[tu][.-]*"), 30, "the files are deleted")
