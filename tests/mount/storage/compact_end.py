#!/usr/bin/env python3
# If compaction removed the last records of a partition, every kind of reader still reaches its end.
import struct

from clients import *
from t import *
from web import *


def lag(name):
    """Returns the columns COMMITTED, END and LAG."""
    return get(name + "/lag").splitlines()[1].split()[2:5]


def metric(name):
    with open(MNT + "/metrics") as f:
        return re.search(rf'group_lag_records{{group="{name}".* (\d+)', f.read())[1]


def drain(path):
    """Returns the results of all reads until poll reports nothing more."""
    got = []
    with opened(path, os.O_RDONLY | os.O_NONBLOCK) as fd:
        for _ in range(10):
            try:
                got.append(os.read(fd, 4096))
            except BlockingIOError:
                assert not select.select([fd], [], [], 0)[0], f"{path} stays readable"
                return got
    return fail(f"{path} does not end")


with Broker("--set", "log.cleaner.backoff.ms=20", "--set", "log.retention.check.interval.ms=20") \
        as broker:
    make_topic("t", 1, "cleanup.policy=compact", "delete.retention.ms=10",
               "max.compaction.lag.ms=20")
    append("t/0.json", b'{"key":"stays","value":"1"}\n{"key":"goes","value":"2"}\n'
           b'{"key":"goes","value":null}\n')
    wait_until(lambda: len(records("t/0.json")) == 1, 30)

    # Without max.compaction.lag.ms, the last record outlives the other tombstones.
    make_topic("idle", 1, "cleanup.policy=compact", "delete.retention.ms=10", "segment.ms=20")
    append("idle/0.json", b'{"key":"a","value":null}\n{"key":"b","value":null}\n')
    wait_until(lambda: len(records("idle/0.json")) < 2, 30)
    assert_eq(["b"], [record["key"] for record in records("idle/0.json")])

    for name in "0", "0@0..", "all", "0.msg", "0@-1..":
        assert_eq(b"1", read("t/" + name).strip(), name)
    for name in "0@0", "0@0.json", "0@0.msg", "all@earliest", "all@earliest.batch":
        assert_eq(1, len(drain(topic("t/" + name))), name)

    # A batch stream ends with an empty batch at the last offset. Writing it stores nothing.
    first, empty = drain(topic("t/0@0.batch"))
    assert_eq([empty], drain(topic("t/0@1.batch")))
    assert_eq((61, 2, 0), (len(empty), *struct.unpack(">q49xi", empty)))
    assert_eq(first, read("t/0.batch"))
    make_topic("copy")
    append("copy/0.batch", first + empty)
    append("copy/0.batch", empty)
    assert_eq(b"1\n", read("copy/0"))

    for n, (suffix, *settings) in enumerate((
            ("",), (".json",), (".msg",), ("", "commit=on-read"), (".json", "commit=on-read"),
            ("", "max.deliveries=3"), (".json", "max.deliveries=3"), ("", "max.poll.records=1"))):
        make_group(f"g{n}", *settings)
        assert_eq(1, len(drain(group(f"g{n}/topics/t{suffix}"))))
        assert_eq(["3", "3", "0"], lag(f"g{n}"), f"{suffix} {settings}")

    # A consumer that commits for itself knows only the offset of the last record.
    make_group("manual", "commit=manual")
    drain(group("manual/topics/t"))
    assert_eq(["-", "3", "3"], lag("manual"))
    put("manual/commit", "t 0 1\n")
    assert_eq((["1", "3", "0"], "0"), (lag("manual"), metric("manual")))
    broker.restart()
    wait_until(lambda: metric("manual") == "0")
    assert_eq(["1", "3", "0"], lag("manual"))

    with Web() as web:
        for query in "", "from=-1", "partition=0", "partition=0&offset=0", "partition=0&offset=1":
            assert_eq({"0": 3}, web.get("topics/t/messages?" + query).json["next_offsets"], query)
        assert_eq({"0": 1}, web.get("topics/t/messages?max_messages=1").json["next_offsets"])
        polls = [web.poll("topics/t/messages?group_id=web&timeout=0").json for _ in range(2)]
        assert_eq([(1, {"0": 1}), (0, {"0": 3})],
                  [(len(poll["messages"]), poll["next_offsets"]) for poll in polls])

    with Kafka() as kafka:
        import kafka as kafka_python
        from confluent_kafka import Consumer, KafkaError, TopicPartition

        partition = kafka_python.TopicPartition("t", 0)
        consumer = kafka_python.KafkaConsumer(bootstrap_servers=kafka.address, fetch_max_wait_ms=10)
        consumer.assign([partition])
        consumer.seek(partition, 0)
        wait_until(lambda: not consumer.poll(50) and consumer.position(partition) == 3)
        consumer.close()

        consumer = Consumer({"bootstrap.servers": kafka.address, "group.id": "k",
                             "enable.partition.eof": True, "fetch.wait.max.ms": 10})
        consumer.assign([TopicPartition("t", 0, 0)])
        assert_eq(b"1", consumer.poll(20).value())
        end = consumer.poll(20)
        assert_eq((KafkaError._PARTITION_EOF, 3), (end.error().code(), end.offset()))
        assert_eq(3, consumer.position([TopicPartition("t", 0)])[0].offset)
        append("t/by-key/later", b"4\n")
        assert_eq(3, consumer.poll(20).offset())
        consumer.close()
    assert_eq(["1", "4", "3"], lag("manual"))
