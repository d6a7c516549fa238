#!/usr/bin/env python3
# Transactional producers in a cluster in which each broker has its own `topicfs kafka`. Requests to
# several gateways form one transaction. Whichever process crashes, consumed offsets and produced
# records are committed together, exactly once.
import concurrent.futures

from three import *
from clients import *

import confluent_kafka


def producer(kafka, name):
    p = confluent_kafka.Producer({"bootstrap.servers": kafka.address, "transactional.id": name})
    p.init_transactions(30)
    return p


def send(p, value):
    for partition in range(3):
        p.produce("out", value=value, partition=partition)
    assert_eq(0, p.flush(30))


def outs(node):
    return [node.read(f"topics/out/{partition}") for partition in range(3)]


def commits_again(cluster, kafka):
    """A commit whose response was lost is retried at the gateway that is now the coordinator."""
    made = outs(cluster[1])[0]
    p = Asker(kafka[1])
    for number in (1, 2):
        p.begin(kafka[1], cluster[3].mnt, b"again %d\n" % number)
        made += b"again %d\n" % number
        assert_eq([0] * 4, [p.commit(kafka[n]) for n in (1, 2, 3, 1)])
        assert_eq(made, outs(cluster[2])[0])
    # This transaction was not committed, and never will be.
    p.begin(kafka[1], cluster[3].mnt, b"never\n")
    assert_eq(0, p.produce(kafka[3]))
    assert_eq([LOST, TO_ABORT], [p.commit(kafka[n]) for n in (2, 1)])
    assert_eq(TO_ABORT, p.produce(kafka[3]))
    p, old = Asker(kafka[1]), p
    assert_eq(OLD_EPOCH, old.produce(kafka[3]))
    assert_eq([FENCED, 0, 0], [old.begin_anew(kafka[2]), p.begin_anew(kafka[2]),
                               p.begin_anew(kafka[1])])
    p.begin(kafka[1], cluster[3].mnt, b"once more\n")
    assert_eq(0, p.commit(kafka[1]))
    p.begin(kafka[1], cluster[3].mnt, b"never\n")
    # The next owner of transactions does not confuse it with the previous transaction.
    owner = leader_of(cluster, "__consumer_offsets")
    cluster[owner].kill()
    rest = [n for n in NODES if n != owner]
    assert_eq([LOST], [p.commit(kafka[n]) for n in rest if n != 1][:1])
    assert_eq(made + b"once more\n", outs(cluster[rest[0]])[0])


def leader_of(cluster, name):
    return int(re.search(rf"topic={name} partition=0 leader=(\d+)",
                         cluster[1].read("cluster/partitions").decode())[1])


def asked_twice(cluster, kafka):
    """An in-flight commit is also sent to another gateway. It is applied once, and the producer
    continues normally."""
    owner = leader_of(cluster, "__consumer_offsets")
    stopped, first = (n for n in NODES if n != owner)
    made = outs(cluster[1])[0]
    p = Asker(kafka[first])
    p.begin(kafka[first], cluster[first].mnt, b"twice\n")
    pid = cluster[stopped].pid
    with concurrent.futures.ThreadPoolExecutor() as pool:
        os.kill(pid, signal.SIGSTOP)
        try:
            asked = pool.submit(p.commit, kafka[first])
            wait_until(lambda: asked.done() or
                       b"committing" in cluster[owner].read("transactions/q/state"))
            again = pool.submit(wait_until, lambda: p.commit(kafka[owner]) == 0, 30)
            pause(0.2)  # Let the request arrive. It cannot be answered yet.
        finally:
            os.kill(pid, signal.SIGCONT)
        assert_eq([0, True], [asked.result(), again.result()])
    p.begin(kafka[first], cluster[first].mnt, b"and on\n")
    assert_eq(0, p.commit(kafka[first]))
    assert_eq(made + b"twice\nand on\n", outs(cluster[first])[0])


with Cluster() as cluster, contextlib.ExitStack() as stack:
    kafka = {node: stack.enter_context(Kafka(mount=cluster[node].path(""))) for node in NODES}
    for name in ("in", "out"):
        os.mkdir(cluster[1].path("topics/" + name))
        cluster[1].append(f"topics/{name}/config", b"num.partitions=3\n")
        cluster.wait_in_sync(name)
    wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == 3
                           for node in cluster), 30, "all are known")
    made = b""
    for node in NODES:
        p = producer(kafka[node], "p")
        for commits in (True, False):
            value = b"%d %d" % (node, commits)
            p.begin_transaction()
            send(p, value)
            assert_eq([made] * 3, outs(cluster[node]))
            if commits:
                p.commit_transaction(30)
                made += value + b"\n"
            else:
                p.abort_transaction(30)
        assert_eq([made] * 3, outs(cluster[node]))
    asked_twice(cluster, kafka)
    commits_again(cluster, kafka)
