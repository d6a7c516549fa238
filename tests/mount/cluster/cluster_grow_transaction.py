#!/usr/bin/env python3
# flags: slow
"""A standalone broker does not start a cluster while a transaction is open or half committed,
because the cluster would never finish it. After it has finished, the cluster has all of it."""
import glob
import json
import os

from clients import Kafka
from kafka_wire import Connection, Transactional, settled
from t import DATA, Broker, allow_log, append, assert_eq, make_topic, read, run, wait_until
from three import Cluster


def assert_refused() -> None:
    cluster[1].start()
    assert_eq(1, cluster[1].process.wait(20))
    assert "unfinished transactions" in cluster[1].said(), cluster[1].said()


def is_finished() -> bool:
    """The second byte of a key is 3 for an intent, and 4 for a staged record."""
    records = map(json.loads, read("__transaction_state/0.json").splitlines())
    values = {r.get("key"): r.get("value") or r.get("value_base64") for r in records}
    return not any(value for key, value in values.items() if key and key[1] in "\3\4")


allow_log("unfinished transactions|t-1")
cluster = Cluster()
os.makedirs(DATA, exist_ok=True)
os.symlink(DATA, cluster[1].data)
with Broker(), Kafka() as gateway:
    make_topic("t", 2)
    append("t/1", b"first\n")
    p = Transactional(Connection(gateway.port), b"payments")
    assert_eq([0, 0, 0], [p.begin(), p.produce(0, b"debit"), p.produce(0, b"credit", partition=1)])
assert_refused()

(obstacle,) = glob.glob(f"{glob.escape(DATA)}/t-1/*.data")
run("chattr", "+i", obstacle, cwd="/")
with Broker("--set", "request.timeout.ms=400"), Kafka() as gateway:
    p.via = Connection(gateway.port)
    assert_eq(0, settled(p.commit))
    wait_until(lambda: read("t/0") == b"debit\n")
run("chattr", "-i", obstacle, cwd="/")
assert_refused()

with Broker():
    wait_until(is_finished)
with cluster:
    cluster.wait_in_sync("t")
    assert_eq([b"debit\n", b"first\ncredit\n"], [cluster[2].read(f"topics/t/{n}") for n in (0, 1)])
