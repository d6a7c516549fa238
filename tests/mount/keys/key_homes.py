#!/usr/bin/env python3
# flags: timeout=120
# No interface stores a key of an indexed topic in the wrong partition, and no setting moves a key.
from clients import *
from confluent_kafka import KafkaError, Producer
from confluent_kafka.admin import (AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource,
                                   NewPartitions, NewTopic)
from health import await_clear, await_problem
from sites import *
from web import *

# With two partitions, the key "anna" belongs in partition 1.
LINE = b'{"key":"anna","value":"v"}\n'
PLACED = b'{"key":"anna","value":"v","partition":0}\n'
HINT = "partitioner=murmur2_random"


def rejects(path, data, text=HINT):
    before = node.read("errors").count(text.encode())
    assert_errno("EINVAL", node.append, path, data)
    assert node.read("errors").count(text.encode()) > before, node.read("errors")


def kafka_error(futures):
    error, = (future.exception(30) for future in futures.values())
    return error and error.args[0].str()


def check_settings():
    def enable(name):
        entry = ConfigEntry("key.index", "true", incremental_operation=AlterConfigOpType.SET)
        return kafka_error(admin.incremental_alter_configs(
            [ConfigResource("topic", name, incremental_configs=[entry])]))

    admin = AdminClient({"bootstrap.servers": site.address})
    new = NewTopic("t", 2, config={"key.index": "true"})
    assert_eq(None, kafka_error(admin.create_topics([new])))
    site.converge()
    rejects("topics/t/config", b"num.partitions=3\n", "keys would move")
    assert "keys would move" in kafka_error(admin.create_partitions([NewPartitions("t", 3)]))
    rejects("topics/t/config", b"hot.keys=a\n", "hot.keys")
    rejects("cluster/control", b"create h hot.keys=a key.index=true\n", "hot.keys")
    for name, cnt in ("one", 1), ("empty", 3), ("full", 3):
        site.create(name, cnt, "replication.factor=1")
    node.append("topics/one/0.json", LINE)
    node.append("topics/full/2.json", LINE)
    site.converge()
    for name in "full", "empty":
        assert "when it is created" in (enable(name) or "")
        for other in site:
            assert_errno("EINVAL", other.append, f"topics/{name}/config", b"key.index=true\n")
    rejects("topics/one/config", b"key.index=true\nnum.partitions=2\n", "when it is created")
    assert_eq(None, enable("t"))
    assert_eq(None, enable("one"))
    site.converge()
    assert_eq(b"v\n", node.read("topics/one/keys/anna/all"))
    node.append("topics/one/config", b"key.index=false\nnum.partitions=2\n")


def check_files():
    """Returns the number of records that it has stored."""
    rejects("topics/t/0.json", LINE)
    rejects("topics/t/0@0.json", LINE)
    rejects("topics/t/all.json", LINE + PLACED)
    rejects("topics/t/0.batch", batch_of([b"v"], key=b"anna"))
    for name, line in ("bad", PLACED), ("good", LINE):
        with opened(node.path(f"topics/t/producers/{name}.json"), os.O_WRONLY | os.O_CREAT) as fd:
            if name == "bad":
                assert_errno("EINVAL", os.write, fd, line)
            else:
                os.write(fd, line)
    os.mkdir(node.path("transactions/x"))
    with opened(node.path("transactions/x/control"), os.O_RDWR) as control:
        os.write(control, b"begin\n")
        assert_errno("EINVAL", node.append, "transactions/x/topics/t/0.json", LINE)
        os.write(control, b"abort\n")
        os.write(control, b"begin\n")
        node.append("transactions/x/topics/t/1.json", LINE)
        os.write(control, b"commit\n")
    with Web(mount=node.mnt) as web:
        refused(400, web.post("topics/t/messages", PLACED), HINT)
    return 2


def send(producer, name, **where):
    errors = []
    producer.produce(name, b"v" * 70000, b"anna", on_delivery=lambda e, _: errors.append(e),
                     **where)
    assert_eq(0, producer.flush(30))
    return errors[0] and errors[0].code()


def check_kafka(codec):
    settings = {"bootstrap.servers": site.address, "partitioner": "murmur2_random",
                "compression.type": codec, "log_level": 0, "client.id": "fleet\n1"}
    producer = Producer(settings)
    for name in "full", "t":
        producer.list_topics(name, 30)
    # After these, the gateways send only summaries of compressed batches.
    for partition in 0, 1, 2, 0, 1, 2:
        assert_eq(None, send(producer, "full", partition=partition))
    for _ in range(2):
        assert_eq(KafkaError.INVALID_RECORD, send(producer, "t", partition=0))
    assert_eq(None, send(producer, "t"))
    producer = Producer(settings | {"transactional.id": codec})
    producer.list_topics("t", 30)
    producer.init_transactions(30)
    producer.begin_transaction()
    assert_eq(None, send(producer, "t"))
    producer.commit_transaction(30)
    producer.begin_transaction()
    assert_eq(KafkaError.INVALID_RECORD, send(producer, "t", partition=0))
    producer.abort_transaction(30)
    return 2


def check_dead_letter():
    node.make_group("q")
    node.append("groups/q/config", b"mode=queue\ndlq=t\n")
    with opened(node.path("groups/q/topics/one"), os.O_RDONLY) as fd:
        assert_eq(b"v\n", os.read(fd, 100))
        node.append("groups/q/ack", b"reject one 0 0\n")
    return 1


for broker_cnt in 1, 3:
    with Site(f"s{broker_cnt}", broker_cnt) as site:
        node = site.any
        check_settings()
        total = check_files() + check_kafka("none") + check_kafka("zstd") + check_dead_letter()
        node.append("topics/t/0", b"no key\n")
        wait_until(lambda: site.ends("t") == [1, total], what="only the valid records are stored")
        site.converge("t")
        for reader in site:
            assert_eq(total, reader.read("topics/t/keys/anna/all").count(b"\n"))
        await_problem("keys-misplaced", "topics/t", rf"client 'fleet\?1' .*{HINT}", node.mnt)
        node.append("topics/t/config", b"key.index=false\n")
        await_clear("keys-misplaced", "topics/t", node.mnt)
