#!/usr/bin/env python3
# flags: slow timeout=300
# Consume-transform-produce is atomic and exactly-once, even if brokers crash together with their
# `topicfs kafka`. The program's errors require either an abort or a retry.
import threading

from three import *
from clients import *

import confluent_kafka

PARTS = range(3)


class Copier(threading.Thread):
    """Copies from `in` to `out` in transactions, as Kafka's documentation describes."""

    def __init__(self, servers):
        super().__init__(daemon=True)
        self.servers = ",".join(servers)
        self.ends = threading.Event()
        self.faults = []

    def begin(self):
        p = confluent_kafka.Producer({"bootstrap.servers": self.servers, "transactional.id": "p",
                                      "linger.ms": 0})
        self.ask(p.init_transactions, 30)
        return p

    def ask(self, call, *args):
        while True:
            try:
                return call(*args)
            except confluent_kafka.KafkaException as e:
                if not e.args[0].retriable() or self.ends.is_set():
                    raise
                self.faults.append(str(e))

    def copy(self, messages):
        self.producer.begin_transaction()
        for m in messages:
            self.producer.produce("out", value=m.value(), partition=m.partition())
        places = {m.partition(): m.offset() + 1 for m in messages}
        self.ask(self.producer.send_offsets_to_transaction,
                 [confluent_kafka.TopicPartition("in", p, at) for p, at in places.items()],
                 self.consumer.consumer_group_metadata(), 30)
        self.ask(self.producer.commit_transaction, 30)

    def again(self, error):
        self.faults.append(str(error))
        if error.args[0].fatal():
            self.producer = self.begin()
        elif error.args[0].txn_requires_abort():
            self.ask(self.producer.abort_transaction, 30)
        else:
            raise error
        for place in self.ask(self.consumer.committed, self.consumer.assignment(), 30):
            place.offset = max(place.offset, 0)
            self.consumer.seek(place)

    def run(self):
        self.consumer = confluent_kafka.Consumer({
            "bootstrap.servers": self.servers, "group.id": "g", "enable.auto.commit": False,
            "auto.offset.reset": "earliest", "isolation.level": "read_committed",
            "session.timeout.ms": 6000})
        self.consumer.subscribe(["in"])
        self.producer = self.begin()
        while not self.ends.is_set():
            messages = [m for m in self.consumer.consume(20, 0.2) if not m.error()]
            try:
                if messages:
                    self.copy(messages)
            except confluent_kafka.KafkaException as e:
                self.again(e)
        self.consumer.close()


def lines(node, name):
    return [node.read(f"topics/{name}/{p}").splitlines() for p in PARTS]


def places(cluster, kafka):
    """Returns the brokers whose gateways coordinate the transaction and the group, and the broker
    that owns both."""
    found = {struct.unpack(">i", kafka[1].ask(10, 1, short(name) + kind)[8:12])[0]
             for name, kind in ((b"p", b"\1"), (b"g", b"\0"))}
    owner = re.search(rb"topic=__consumer_offsets partition=0 leader=(\d+)",
                      cluster[1].read("cluster/partitions"))
    return found | {int(owner[1])}


def put(node, first):
    for p in PARTS:
        node.append(f"topics/in/{p}", b"".join(b"%d\n" % i for i in range(first, first + 50)))


def wait_copied(copier, node):
    wait_until(lambda: not copier.is_alive() or
               all(len(a) <= len(b) for a, b in zip(lines(node, "in"), lines(node, "out"))),
               90, "all is copied")
    assert_eq(lines(node, "in"), lines(node, "out"))


with Cluster() as cluster, contextlib.ExitStack() as stack:
    kafka = {node: Kafka(mount=cluster[node].path(""), listen=reserved_address()) for node in NODES}
    stack.callback(lambda: [k.stop() for k in kafka.values() if k.process.poll() is None])
    for name in ("in", "out"):
        os.mkdir(cluster[1].path("topics/" + name))
        cluster[1].append(f"topics/{name}/config", b"num.partitions=3\n")
    wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == 3
                           for node in cluster), 30, "the servers know each other")
    copier = Copier([k.address for k in kafka.values()])
    copier.start()
    put(cluster[1], 0)
    wait_copied(copier, cluster[1])
    for turn, victim in enumerate(sorted(places(cluster, kafka)), 1):
        for name in ("in", "out", "__consumer_offsets"):
            cluster.wait_in_sync(name)
        rest = cluster[victim % 3 + 1]
        put(rest, 100 * turn)
        kafka[victim].process.kill()
        kafka[victim].process.wait()
        cluster[victim].kill()
        put(rest, 100 * turn + 50)
        wait_copied(copier, rest)
        cluster[victim].start()
        cluster[victim].wait_ready()
        kafka[victim] = Kafka(mount=cluster[victim].path(""), listen=kafka[victim].address)
    copier.ends.set()
    copier.join(30)
