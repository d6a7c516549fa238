#!/usr/bin/env python3
# flags: slow timeout=180
# After `spread`, several brokers coordinate transactions. IDs, sessions and open Kafka transactions
# survive the switch and a crash. Listings, `top` and Kafka's inspection cover every broker.
from three import *
from clients import *
from kafka_wire import *
from kafka_inspection import Inspector, admin
from openmetrics import read_metrics

import confluent_kafka
from confluent_kafka import TopicPartition

FILES = [f"file-{i}-{'x' * 200}" for i in range(12)]
IDLE = [f"idle-{i}-{'y' * 200}" for i in range(300)]
KAFKA = [f"kafka {i}" for i in range(8)]
GROUPS = [f"g{i}" for i in range(len(KAFKA))]
FIVE = (1, 2, 3, 4, 5)
LARGE = b"k" * 400_000
expected = []


def shares(nodes):
    return [read_metrics(node.mnt)[0].get("topicfs_transactional_ids", 0) for node in nodes]


def stored():
    return sorted(line for i in range(3) for line in client.read(f"topics/out/{i}").split())


def begin_through_files(name, turn):
    os.write(controls[name], b"begin")
    lines = [f"{name[:7]}/{turn}/{i}".encode() for i in range(3)]
    for i, line in enumerate(lines):
        with opened(client.path(f"transactions/{name}/topics/out/{i}"), os.O_WRONLY) as fd:
            os.write(fd, line + b"\n")
    return lines


def commit_through_files(turn):
    """A failover aborts an open transaction, and leaders move for a while after the switch."""
    for name in FILES:
        for _ in range(20):
            try:
                lines = begin_through_files(name, turn)
                os.write(controls[name], b"commit")
                break
            except OSError as e:
                assert e.errno in (errno.ECONNABORTED, errno.ESTALE), e
                os.write(controls[name], b"abort")
        else:
            raise AssertionError(f"{name} cannot commit")
        expected.extend(lines)


def begin_through_kafka(turn, key=None):
    lines = []
    for n, p in enumerate(producers):
        p.begin_transaction()
        for i in range(3):
            lines.append(f"kafka-{n}/{turn}/{i}".encode())
            p.produce("out", lines[-1], key=key, partition=i)
        p.send_offsets_to_transaction([TopicPartition("in", 0, turn)],
                                      consumers[n].consumer_group_metadata(), 60)
        assert_eq(0, p.flush(60))
    return lines


def commit_through_kafka(lines, turn):
    assert_eq(sorted(expected), stored())
    for p in producers:
        p.commit_transaction(60)
    expected.extend(lines)
    assert_eq(sorted(expected), stored())
    for group in GROUPS:
        assert_eq(turn, int(client.read(f"groups/{group}/offsets/in/0").split()[0]))


def resume_sessions_after_reload(node):
    """The broker's next process must find the shard of each open session."""
    fds = [os.open(node.path(f"transactions/{name}/control"), os.O_RDWR) for name in IDLE[:8]]
    run(TOPICFS, "reload", node.mnt, cwd="/", limit_s=60)
    for fd in fds:
        os.fstat(fd)
        os.write(fd, b"begin")
        os.write(fd, b"abort")
        os.close(fd)


def is_removed(node, name):
    """close() does not wait for the coordinator, so another mount's request can overtake it."""
    try:
        os.rmdir(node.path(f"transactions/{name}"))
    except OSError as e:
        assert_eq(errno.EBUSY, e.errno)
        return False
    return True


def describe(via):
    got = via.call(admin.DescribeTransactionsRequest, 0, transactional_ids=[*KAFKA, "none"])
    return [(t.transactional_id, t.error_code, t.transaction_state, t.producer_id, t.producer_epoch)
            for t in got.transaction_states]


def inspect(via, want):
    wait_until(lambda: describe(via) == want, 60, "the IDs are described as before")
    wait_until(lambda: via.transactions() == [(name, "Ongoing") for name in KAFKA], 60,
               "each ID is listed once")
    wait_until(lambda: isinstance(found := via.producers("out", 0)[0], list)
               and [p[0] for p in found] == sorted(t[3] for t in want[:-1]), 60,
               "each producer is listed once")
    names = os.listdir(client.path("transactions"))
    assert_eq(sorted(FILES + IDLE), sorted(name for name in names if "kafka" not in name))
    assert_eq(len(FILES + IDLE + KAFKA), len(names))


with Cluster(nodes=FIVE, listed=FIVE) as cluster, \
        Mount("client", [node.port for node in cluster]) as client, \
        Kafka(mount=client.mnt) as gateway:
    client.append("cluster/control", b"create out num.partitions=3\n")
    os.mkdir(client.path("topics/in"))
    client.append("topics/in/0", b"line\n" * 9)
    for name in FILES + IDLE:
        os.mkdir(client.path(f"transactions/{name}"))
    controls = {name: os.open(client.path(f"transactions/{name}/control"), os.O_RDWR)
                for name in FILES}
    consumers = [confluent_kafka.Consumer({"bootstrap.servers": gateway.address, "group.id": group})
                 for group in GROUPS]
    producers = [confluent_kafka.Producer({"bootstrap.servers": gateway.address,
                                           "transactional.id": name,
                                           "transaction.timeout.ms": 300_000}) for name in KAFKA]
    for producer in producers:
        producer.init_transactions(60)
    commit_through_kafka(begin_through_kafka(1), 1)
    commit_through_files(1)
    total = len(FILES + IDLE + KAFKA)
    assert_eq([0, 0, 0, 0, total], sorted(shares(cluster)))

    if os.geteuid() == 0:
        assert subprocess.run(["sh", "-c", 'echo spread >"$0"', client.path("cluster/control")],
                              user=65534, stderr=subprocess.DEVNULL, check=False).returncode
        assert b"only root and the broker's user" in client.read("errors")
    # A transaction that is already open delays the switch, and is not aborted by it.
    early = begin_through_files(FILES[0], 0)
    assert_eq(os.getpid(), json.loads(client.read(f"transactions/{FILES[0]}/state"))["process"])
    for _ in range(2):
        client.append("cluster/control", b"spread\n")
    for each in cluster:
        wait_until(lambda n=each: n.read("cluster/control") == b"spread\n"
                   and len(n.status("__topicfs_transaction_data")) > 1, 30, "the switch has begun")
    staged = begin_through_kafka(2, LARGE)
    inspector = Inspector(gateway.port)
    before = describe(inspector)
    os.write(controls[FILES[0]], b"commit")
    expected.extend(early)
    wait_until(lambda: min(found := shares(cluster)) > 20 and sum(found) == total
               and not client.read("cluster/control"), 60, "every broker coordinates IDs")
    client.append("cluster/control", b"spread\n")
    inspect(inspector, before)
    commit_through_kafka(staged, 2)
    commit_through_files(2)
    resume_sessions_after_reload(cluster[3])

    def has_all_lags():
        text = run(TOPICFS, "top", "--count", "1", "--interval", "1", cluster[1].mnt, cwd="/")
        return all(re.search(rf"^{group} +7$", text.decode(), re.M) for group in GROUPS)
    wait_until(has_all_lags, 30, "top shows the groups of all brokers")

    staged = begin_through_kafka(3, LARGE)
    cluster[2].kill()
    inspect(inspector, before)
    commit_through_kafka(staged, 3)
    commit_through_files(3)
    cluster[2].start()
    cluster[2].wait_ready()
    commit_through_files(4)
    assert_eq(sorted(expected), stored())
    for control in controls.values():
        os.close(control)
    for name in FILES:
        wait_until(lambda: is_removed(cluster[2], name), what="the session has ended")
    assert_eq(len(IDLE + KAFKA), len(os.listdir(cluster[2].path("transactions"))))
    for consumer in consumers:
        consumer.close()
