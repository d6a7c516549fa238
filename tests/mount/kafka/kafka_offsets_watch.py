#!/usr/bin/env python3
# flags: timeout=120
# A librdkafka producer that has discarded its group coordinator continues after all gateways have
# restarted. A producer whose offsets have arrived keeps its connection. The wait loop of upgrade.md
# does not end while a broker is down, even if the broker stays in the ISR.
import contextlib
import os
import re
import select
import subprocess
import threading

from clients import Kafka
from kafka_wire import Connection, Transactional, settled
from t import assert_eq, wait_until
from three import Cluster, reserved_address

# isort: split
import confluent_kafka

MANUAL = os.path.dirname(os.path.abspath(__file__)) + "/../../../docs/operations/upgrade.md"


def check_connections(ports: list[int]) -> None:
    """Each producer uses every gateway in turn, so some probes are forwarded."""
    slow, stuck = [], []
    for i, port in enumerate(ports):
        for name, group in (b"slow%d" % i, slow), (b"stuck%d" % i, stuck):
            group.append(Transactional(Connection(port), name))
    for producer, port in zip(slow + stuck, ports[1:] + ports + ports[:1], strict=True):
        own, other = producer.via, Connection(port)
        assert_eq(0, settled(producer.add_offsets))
        producer.via = other
        assert_eq(0, settled(lambda p=producer: p.offsets(0)))
        producer.via = own
    for producer in stuck:
        assert_eq(0, producer.add_offsets())
    for producer in stuck:
        assert_eq(b"", producer.via.socket.recv(1))
    assert_eq([], select.select([p.via.socket for p in slow], [], [], 0)[0])
    for producer in slow:
        assert_eq(0, settled(producer.commit))


def check_librdkafka(gateways: list[Kafka], restart) -> None:
    lost = []
    common = {"bootstrap.servers": ",".join(g.address for g in gateways), "log_level": 0}
    consumer = confluent_kafka.Consumer({**common, "group.id": "g"})
    group = consumer.consumer_group_metadata()
    consumer.close()
    producer = confluent_kafka.Producer({**common, "transactional.id": "app",
                                         "error_cb": lambda e: lost.append(e.code())})
    producer.init_transactions(60)

    def commit(offset: int) -> None:
        producer.begin_transaction()
        producer.send_offsets_to_transaction([confluent_kafka.TopicPartition("t", 0, offset)],
                                             group, 60)
        producer.commit_transaction(60)

    commit(1)
    with restart():
        wait_until(lambda: producer.poll(0.1) >= 0
                   and confluent_kafka.KafkaError._ALL_BROKERS_DOWN in lost, 60)
    wait_until(lambda: len(producer.list_topics("t", 60).brokers) == 3, 60)
    # The hanging call ignores its timeout.
    threading.Thread(target=commit, args=(2,), daemon=True).start()


def wait_loop_ends(mount: str) -> bool:
    with open(MANUAL, encoding="utf-8") as f:
        condition = re.search(r"until (grep.*?); do sleep", f.read(), re.DOTALL)[1]
    return not subprocess.run(["bash", "-c", condition.replace("/srv/topicfs/", "")],
                              cwd=mount, timeout=30, check=False).returncode


with Cluster("--set", "default.replication.factor=2", "--set", "min.insync.replicas=2") as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/0", b"one\ntwo\n")
    with contextlib.ExitStack() as stack:
        running = [stack.enter_context(Kafka(mount=node.path(""), listen=reserved_address()))
                   for node in cluster]
        wait_until(lambda: all(n.read("cluster/brokers").count(b" kafka=1") == 3 for n in cluster))
        check_connections([g.port for g in running])

        @contextlib.contextmanager
        def restart_all():
            stack.close()
            yield
            for node, old in zip(cluster, running, strict=True):
                stack.enter_context(Kafka(mount=node.path(""), listen=old.address))

        check_librdkafka(running, restart_all)
        wait_until(lambda: cluster[1].read("groups/g/offsets/t/0").startswith(b"2"), 60)
    wait_until(lambda: wait_loop_ends(cluster[1].path("")), 30)
    replica = int(cluster[1].status("t")[0]["replicas"].split(",")[1])
    other = next(node for node in cluster if node.number != replica)
    cluster[replica].stop()
    wait_until(lambda: b"state=down" in other.read("cluster/brokers"), 30)
    assert not wait_loop_ends(other.path(""))
