#!/usr/bin/env python3
# flags: timeout=120
# Waiting clients need no threads and little memory. A client that does not read its responses holds
# up nobody else. Responses keep the order of the requests, and requests outlive their connection.
import pathlib
import resource

from t import *
from clients import *
from kafka_wire import Connection, batch, fetch_body, fetched, produce_body

CNT = 500


def status(kafka, field):
    with open(f"/proc/{kafka.process.pid}/status", encoding="ascii") as f:
        return int(re.search(rf"^{field}:\s+(\d+)", f.read(), re.M)[1])


def descriptor_cnt(kafka):
    return len(os.listdir(f"/proc/{kafka.process.pid}/fd"))


def check_waiting(kafka, counts_memory):
    make_topic("idle")
    assert_eq([], fetched(Connection(kafka.port).ask(1, 4, fetch_body(b"idle", 0))))
    threads, rss_kib = status(kafka, "Threads"), status(kafka, "VmRSS")
    fd_cnt = descriptor_cnt(kafka)
    clients = [Connection(kafka.port) for _ in range(CNT)]
    for client in clients:
        client.send(1, 4, fetch_body(b"idle", 0, wait_ms=600000))
    wait_until(lambda: descriptor_cnt(kafka) >= fd_cnt - 2 + 2 * CNT, 30, "all are relayed")
    assert status(kafka, "Threads") <= threads
    if counts_memory:
        assert status(kafka, "VmRSS") - rss_kib < 8 * CNT
    append("idle/0", b"wake\n")
    for client in clients:
        assert_eq([b"wake"], [r.value for b in fetched(client.receive()) for r in b])
        # The gateway must not keep the connection until this request times out.
        client.send(1, 4, fetch_body(b"idle", 1, wait_ms=600000))
        client.close()
    wait_until(lambda: descriptor_cnt(kafka) <= fd_cnt, 30, "all are closed")


def check_slow_readers(kafka, counts_memory):
    make_topic("large")
    value = os.urandom(900000)
    quick = Connection(kafka.port)
    assert_eq(0, quick.produce(b"large", batch([value])))
    rss_kib = status(kafka, "VmRSS")
    slow = [Connection(kafka.port) for _ in range(2)]
    for client in slow * 60:
        client.send(1, 4, fetch_body(b"large", 0))
    for client in slow:
        assert client.socket.recv(1, socket.MSG_PEEK)
    # Consecutive connections belong to different event loops.
    for client in [Connection(kafka.port) for _ in range(16)]:
        assert_eq([value], [r.value for b in fetched(client.ask(1, 4, fetch_body(b"large", 0)))
                            for r in b])
    if counts_memory:
        assert status(kafka, "VmRSS") - rss_kib < 40 * 1024
    for client in slow * 60:
        assert value in client.receive()


def check_order(kafka):
    """The gateway serves ApiVersions and ListGroups, and the broker serves Fetch."""
    via = Connection(kafka.port)
    requests = [(1, 4, fetch_body(b"idle", 1, wait_ms=20)), (18, 0, b""), (16, 0, b""),
                (1, 4, fetch_body(b"idle", 0)), (16, 0, b""), (18, 0, b"")]
    wanted = [via.ask(*request) for request in requests]
    for request in requests:
        via.send(*request)
    assert_eq(wanted, [via.receive() for _ in requests])


def check_unacknowledged(kafka):
    make_topic("silent")
    via = Connection(kafka.port)
    values = [b"%d" % i for i in range(1000)]
    for value in values:
        via.send(0, 3, produce_body(b"silent", batch([value]), acks=0))
    via.close()
    wait_until(lambda: read("silent/0").split() == values, 30, "all records are stored")


hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
if hard < 3 * CNT:
    skip("the limit on open files is too low")
resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))

with Broker(), Kafka() as kafka:
    # A sanitizer's own memory would dominate.
    is_plain = not re.search(rb"__[at]san_init",
                             pathlib.Path(f"/proc/{kafka.process.pid}/exe").read_bytes())
    check_waiting(kafka, is_plain)
    check_slow_readers(kafka, is_plain)
    check_order(kafka)
    check_unacknowledged(kafka)

    # Without free descriptors, a new connection waits in the backlog.
    resource.prlimit(kafka.process.pid, resource.RLIMIT_NOFILE, (3, hard))
    late = Connection(kafka.port)
    wait_until(lambda: "cannot accept connections" in pathlib.Path(LOG).read_text("utf-8"))
    resource.prlimit(kafka.process.pid, resource.RLIMIT_NOFILE, (hard, hard))
    assert late.ask(18, 0, b"")
