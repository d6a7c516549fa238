#!/usr/bin/env python3
# flags: slow timeout=120
# A gateway with --mount uses the broker's socket. If that path leads nowhere or to another broker,
# as in another container, the gateway reaches its own broker through cluster/socket.
from t import *
from clients import *
from kafka_wire import Connection, batch, fetch_body, fetched
from openmetrics import read_metrics

VALUE = os.urandom(900000)
OTHER = f"{CASE_DIR}/other"
# The gateway has one tunnel for its reports. Its pool keeps one more for each thread that has made
# a file operation at the same time: the thread that reports, and the one that registers it.
OWN_MAX = 3


def tunnel_cnt(kafka):
    return sum(path.endswith("/cluster/socket") for path in open_paths(kafka.process.pid))


def check(kafka, name, is_tunnel):
    """A waiting consumer gets a large record, before and after a reload."""
    make_topic(name)
    producer, consumer = Connection(kafka.port), Connection(kafka.port)
    for offset in range(2):
        consumer.send(1, 4, fetch_body(name.encode(), offset, wait_ms=600000))
        if offset:
            run(TOPICFS, "reload", MNT)
        assert_eq(0, producer.produce(name.encode(), batch([VALUE])))
        assert_eq([VALUE], [r.value for b in fetched(consumer.receive()) for r in b])
        if is_tunnel:
            wait_until(lambda: 2 <= tunnel_cnt(kafka) <= 2 + OWN_MAX)
    # More clients than that show a leak, however full the pool is.
    clients = [producer, consumer, *(Connection(kafka.port) for _ in range(OWN_MAX))]
    for client in clients[2:]:
        assert_eq(0, client.produce(name.encode(), batch([b"small"])))
    assert tunnel_cnt(kafka) >= len(clients) if is_tunnel else not tunnel_cnt(kafka)
    for client in clients:
        client.close()
    wait_until(lambda: tunnel_cnt(kafka) in (range(1, OWN_MAX + 1) if is_tunnel else (0,)))
    wait_until(lambda: read_metrics(MNT)[0]['topicfs_gateways{gateway="kafka"}'] == 1)


with Broker(), Kafka("--mount", MNT, mount=None) as kafka:
    check(kafka, "direct", False)
    os.rename(f"{DATA}/socket", f"{DATA}/moved")
    check(kafka, "missing", True)

    with open(LOG, "ab") as log, subprocess.Popen([TOPICFS, "broker", "--data", OTHER],
                                                  stdout=log, stderr=log) as other:
        try:
            wait_until(lambda: os.path.exists(f"{OTHER}/socket"))
            os.symlink(f"{OTHER}/socket", f"{DATA}/socket")
            check(kafka, "foreign", True)
        finally:
            other.terminate()
    os.rename(f"{DATA}/moved", f"{DATA}/socket")
