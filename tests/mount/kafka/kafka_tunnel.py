#!/usr/bin/env python3
# A gateway with --mount uses the broker's socket. If that path leads nowhere or to another broker,
# as in another container, the gateway reaches its own broker through cluster/socket.
from t import *
from clients import *
from kafka_wire import Connection, batch, fetch_body, fetched
from openmetrics import read_metrics

VALUE = os.urandom(900000)
OTHER = f"{CASE_DIR}/other"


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
        # The gateway's reports and its own file operations can have a tunnel each.
        wanted = ((3, 4) if offset else (2, 3, 4)) if is_tunnel else (0,)
        wait_until(lambda wanted=wanted: tunnel_cnt(kafka) in wanted)
    producer.close()
    consumer.close()
    wait_until(lambda: tunnel_cnt(kafka) in ((1, 2) if is_tunnel else (0,)))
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
