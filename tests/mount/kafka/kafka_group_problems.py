#!/usr/bin/env python3
# flags: slow
"""Kafka consumers of both protocols show their address, and `health` names a stuck or crashing
one."""
from clients import Kafka
from health import await_clear, await_problem
from t import *

# isort: split
import confluent_kafka


@contextlib.contextmanager
def consuming(protocol):
    """Yields a consumer that has received a record."""
    with contextlib.closing(confluent_kafka.Consumer({
            "bootstrap.servers": gateway.address, "group.id": protocol, "group.protocol": protocol,
            "client.id": "biller", "enable.auto.commit": False, "auto.offset.reset": "earliest",
            "fetch.wait.max.ms": 20})) as consumer:
        consumer.subscribe(["t"])
        assert not consumer.poll(30).error()
        yield consumer


with Broker("--set", "group.initial.rebalance.delay.ms=0"), Kafka() as gateway:
    make_topic("t")
    append("t/0", b"a\n")
    for name, field in (("classic", "kafka_members"), ("consumer", "members")):
        make_group(name)
        # Without an offset, a consumer owes only the records that arrive after it has joined.
        for _ in range(3):
            with consuming(name):
                state(name)
                append("t/0", b"a\n")
        await_problem("group-crash-loop", "groups/" + name, "biller, Kafka client at 127.0.0.1")
        put(name + "/seek", f"t 0 {len(read('t/0').split()) - 1}\n")
        put(name + "/config", "max.poll.interval.ms=300\n")
        with consuming(name) as stuck:
            await_problem("group-stuck", "groups/" + name,
                          r"biller, Kafka client at 127.0.0.1\) .* 1 record waits")
            stuck.commit(asynchronous=False)
            (member,) = state(name)[field]
            assert_eq(("127.0.0.1", {"t": [0]}), (member["address"], member["assignment"]))
            assert member["last_commit"] and member["last_heartbeat"], member
            await_clear("group-stuck")
            await_clear("group-crash-loop")
