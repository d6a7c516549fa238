#!/usr/bin/env python3
# flags: slow timeout=280
# A broker is cut off from the others, and its Kafka gateway stays reachable. Every kind of client
# that uses this gateway continues on the other brokers. All timeouts are longer than the case, so
# none of them can free a client. The broker is first the group coordinator, and then it is not.
import itertools
import threading

from links import *
from clients import *
from kafka_wire import error_at
from openmetrics import read_metrics

import confluent_kafka

FOREVER_MS = 300000
SETTINGS = ("--set", "broker.session.timeout.ms=1500", "--set", f"request.timeout.ms={FOREVER_MS}",
            "--set", "replica.lag.time.max.ms=3000")
PRODUCERS = {"idempotent": {"enable.idempotence": True}, "leader": {"acks": 1},
             "silent": {"acks": 0}}


def settings(**more):
    return {"bootstrap.servers": gateways[victim].address, "socket.timeout.ms": FOREVER_MS,
            "reconnect.backoff.max.ms": 1000, "log_level": 0} | more


def name_at_victim(prefix, key_type):
    """Finds a group or a transactional ID that the victim's gateway coordinates."""
    for name in (f"{prefix}-{victim}-{number}" for number in itertools.count()):
        found = gateways[victim].ask(10, 1, short(name.encode()) + bytes([key_type]))
        if not error_at(found, 4) and struct.unpack_from(">i", found, 8)[0] == victim:
            return name
    return None


def producer_with(more):
    return confluent_kafka.Producer(settings(**more, **{"request.timeout.ms": FOREVER_MS}))


def produce(name, more):
    producer = producer_with(more)
    while not stopped.wait(0.02):
        producer.produce(topic_name, f"{name} {phase}", partition=partition)
        producer.poll(0)
    producer.purge()


def transact(name):
    producer = producer_with({"transactional.id": name_at_victim(name, 1),
                              "transaction.timeout.ms": FOREVER_MS + 100})
    producer.init_transactions()
    while not stopped.wait(0.02):
        producer.begin_transaction()
        producer.produce(topic_name, f"{name} {phase}", partition=partition)
        producer.commit_transaction()


def consume(name, protocol):
    """Succeeds if it has received a record of this phase, and has committed its offset."""
    consumer = confluent_kafka.Consumer(settings(**{
        "group.id": name_at_victim(name, 0), "group.protocol": protocol,
        "auto.offset.reset": "earliest", "enable.auto.commit": False}))
    consumer.subscribe([topic_name])
    while not stopped.is_set():
        for message in consumer.consume(1000, 0.2)[-1:]:
            with contextlib.suppress(confluent_kafka.KafkaException):
                if not message.error() and consumer.commit(message, asynchronous=False):
                    successes.add(f"{name} {message.value().decode().split()[1]}")
    consumer.close()


def share(name):
    consumer = confluent_kafka.ShareConsumer(settings(**{"group.id": name_at_victim(name, 0)}))
    consumer.subscribe([topic_name])
    while not stopped.is_set():
        with contextlib.suppress(confluent_kafka.KafkaException):
            successes.update(f"{name} {message.value().decode().split()[1]}"
                             for message in consumer.poll(0.2) if not message.error())
    consumer.close()


def start(client, name, *arguments):
    threads[name] = threading.Thread(target=client, args=(name, *arguments), daemon=True)
    threads[name].start()


def await_all():
    def missing():
        pause(0.2)
        stored = cluster[others[0]].read(f"topics/{topic_name}/{partition}").decode().splitlines()
        return {f"{name} {phase}" for name in threads} - successes - set(stored)

    began = time.monotonic()
    for name in threads:
        wait_until(lambda name=name: f"{name} {phase}" not in missing(), 60, f"{name} {phase}")
        print(f"{name} {phase} on broker {victim}: {time.monotonic() - began:.0f} s", flush=True)


enter_network()
cluster = Cluster(*SETTINGS)
links = Links(cluster)
with cluster, contextlib.ExitStack() as stack:
    gateways = {node.number: stack.enter_context(Kafka(mount=node.mnt, direct=True))
                for node in cluster}
    os.mkdir(cluster[1].path("groups/first"))
    for is_coordinator in (True, False):
        cluster.wait_in_sync("__consumer_offsets")
        wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == 3
                               for node in cluster))
        coordinator = int(cluster[1].status("__consumer_offsets")[0]["leader"])
        victim = coordinator if is_coordinator else coordinator % 3 + 1
        others = [number for number in NODES if number != victim]
        topic_name, phase = f"t{int(is_coordinator)}", "before"
        cluster[1].append("cluster/control", f"create {topic_name} num.partitions=3\n".encode())
        cluster.wait_in_sync(topic_name)
        partition = [int(p["leader"]) for p in cluster[1].status(topic_name)].index(victim)
        threads, successes, stopped = {}, set(), threading.Event()
        for kind, options in PRODUCERS.items():
            start(produce, kind, options)
        start(transact, "transactional")
        start(consume, "classic", "classic")
        start(consume, "consumer", "consumer")
        start(share, "share")
        await_all()
        wait_until(lambda: read_metrics(cluster[victim].mnt)[0]
                   ["topicfs_kafka_direct_requests_total"], 30, "a connection is lent")

        links.cut(*(way for n in others for way in ((victim, n), (n, victim))), clients=True)
        wait_until(lambda: cluster[victim].read("cluster/controller").startswith(b"id=0 "), 30)
        phase = "after"
        start(produce, "new", PRODUCERS["idempotent"])
        await_all()
        stopped.set()
        links.heal()
        for thread in threads.values():
            thread.join()
