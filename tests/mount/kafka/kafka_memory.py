#!/usr/bin/env python3
# flags: slow timeout=180
# Clients that stop reading or sending must neither exhaust the memory of the broker and its
# gateways, nor stop other clients.
import os
import re
import select
import socket

from clients import Kafka, answer_of, short
from kafka_wire import Connection, Fetcher, array, batch, error_at, pack, produce_body, sized
from share_client import Session, ShareClient
from t import MNT, Broker, allow_log, append, assert_eq, errors_lines, make_topic, wait_until
from web import API, Web

MIB = 1 << 20
PARTITIONS, LINES = 20, 1000
SESSION_NOT_FOUND, SESSION_LIMIT_REACHED = 70, 133


def metric(name):
    with open(MNT + "/metrics", encoding="ascii") as f:
        return int(re.search(rf"\ntopicfs_{re.escape(name)} (\d+)", f.read())[1])


def pressure(process, action):
    return metric(f'memory_pressure_total{{process="{process}",action="{action}"}}')


def used(use):
    return metric(f'memory_used_bytes{{use="{use}"}}')


def peak_mib(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as f:
        return int(re.search(r"VmHWM:\s+(\d+)", f.read())[1]) // 1024


def assert_peaks(limit_mib):
    peaks = peak_mib(broker.pid), peak_mib(kafka.process.pid)
    print("peak MiB of the broker and the gateway:", peaks)
    assert broker.keeps_what_is_freed() or sum(peaks) < limit_mib, peaks


def fetch_all(name, partitions):
    """Version 4, with librdkafka's default sizes."""
    return pack("iiiib", -1, 0, 1, 50 * MIB, 0) + array(
        short(name) + array(*(pack("iqi", p, 0, MIB) for p in range(partitions))))


def connect(is_lent):
    via = Connection(kafka.port)
    via.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
    if is_lent:
        before = metric("kafka_direct_requests_total")
        via.ask(1, 4, fetch_all(b"huge", 1))
        via.ask(1, 4, fetch_all(b"none", 1))
        assert metric("kafka_direct_requests_total") > before, "the connection was not lent"
    return via


def suspend(connections, body):
    for via in connections:
        via.send(1, 4, body)
    for via in connections:
        assert select.select([via.socket], [], [], 60)[0], "no response"


def close(connections):
    for via in connections:
        via.close()
    wait_until(lambda: not used("requests") and not used("responses"), what="memory is released")


def consume(name):
    return len(kafka.kcat("-C", "-t", name, "-e", "-q", "-f", ".", "-X", "fetch.wait.max.ms=10"))


def check_smaller_fetches():
    """With the budgets of a 512 MiB container, no connection is closed."""
    stopped = [connect(is_lent=n % 4 == 0 and n < 40) for n in range(200)]
    suspend(stopped, fetch_all(b"t", PARTITIONS))
    assert_eq(PARTITIONS * LINES, consume("t"))
    assert_peaks(300)
    for via in stopped[::20]:
        assert len(via.receive()) > 1000
    close(stopped)


def check_share_fetches():
    client = ShareClient(kafka.port)
    assert_eq(0, client.configure("q", auto_offset_reset="earliest"))
    leased = Session(client, "q", "m", "t", range(PARTITIONS)).fetch(20000, MaxBytes=16 * MIB)
    assert 0 < len(leased) < LINES, len(leased)


def check_share_sessions():
    """Wide sessions stop at the budget, and leave room for a small one."""
    def error(member, cnt, epoch=0):
        partitions = [{"PartitionIndex": i} for i in range(cnt)]
        return client.call("ShareFetch", 1, GroupId="q", MemberId=member, Epoch=epoch, Topics=[
            {"TopicId": b"\1" * 16, "Partitions": partitions}] if cnt else [])["ErrorCode"]

    with Kafka("--memory-budget", str(MIB)) as small:
        client = ShareClient(small.port)
        assert_eq({0, SESSION_LIMIT_REACHED}, {error(f"wide{i}", 3000) for i in range(20)})
        assert_eq(0, error("narrow", 1))
        assert_eq((0, 0), (error("wide0", 0, -1), error("wide1", 0, -1)))
        assert_eq(0, error("again", 3000))


def check_http():
    path = "topics/t/messages?partition=0&offset=0&max_messages=1000"

    def count():
        return len(web.ask("GET", path, check=False).json["messages"])

    with Web("--memory-budget", str(64 * MIB)) as web:
        assert_eq(LINES, count())
        stopped = []
        while count() > LINES // 4:
            assert len(stopped) < 100, "responses do not get smaller"
            stopped.append(socket.create_connection(("127.0.0.1", web.port)))
            stopped[-1].sendall(f"GET {API}{path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            assert_eq(b"HTTP/1.1 200", stopped[-1].recv(12))
        for s in stopped:
            s.close()
        wait_until(lambda: count() == LINES)


def check_large_records(is_lent):
    """A fetch cannot be smaller than its first record, so stalled connections must go."""
    stopped = [connect(is_lent) for _ in range(5)]
    for via in stopped:
        via.send(1, 4, fetch_all(b"huge", 1))
    process = "broker" if is_lent else "kafka"
    assert_eq(0, Connection(kafka.port).produce(b"small", batch([b"x"])))
    assert_eq(1, consume("huge"))
    wait_until(lambda: pressure(process, "delayed"), 30, "the pressure is reported")
    assert errors_lines("the broker is short" if is_lent else "the Kafka gateway is short")
    assert any(len(answer_of(via.responses) or b"") < 4000000 for via in stopped), "none closed"
    close(stopped)


def check_half_sent_requests():
    """Each request is larger than the whole budget. They pass in turn, after the stalled one."""
    make_topic("in", 1, "max.message.bytes=1048576")
    parts = [pack("i", 0) + sized(batch([b"x" * 900000]))] * 20
    request = sized(pack("hhi", 0, 3, 77) + short(b"c") + pack("hhi", -1, -1, 30000)
                    + array(short(b"in") + array(*parts)))
    stalled, *senders = (Connection(kafka.port) for _ in range(4))
    stalled.socket.sendall(request[:-1])
    for via in senders:
        via.socket.sendall(request[:70000])
    assert_eq(0, Connection(kafka.port).produce(b"in", batch([b"y" * 200000])))
    left = {via.socket: memoryview(request)[70000:] for via in senders}
    while left:
        ready = select.select([], list(left), [], 60)[1]
        assert ready, "deadlock"
        for s in ready:
            left[s] = left[s][s.send(left[s][:16384]):]
        left = {s: rest for s, rest in left.items() if rest}
    for via in senders:
        assert_eq(0, error_at(via.receive(), -22))
    assert_eq(b"", stalled.responses.read())
    assert_eq(1 + 3 * 20, kafka.latest(b"in")[1])
    close(senders)


def check_compressed_pipeline():
    """Decompression makes the requests of one connection much larger than the budget."""
    make_topic("packed", 1, "max.message.bytes=4194304")
    via, body = Connection(kafka.port), produce_body(b"packed", batch([bytes(3 * MIB)], codec=1))
    for _ in range(10):
        via.send(0, 3, body)
    for _ in range(10):
        assert_eq(0, error_at(via.receive(), -22))
    close([via])


def check_growing_session():
    """Each incremental request adds long topic names to its session."""
    client, before = Fetcher(Connection(kafka.port)), used("state")
    for turn in range(20):
        client.fetch({(b"%030000d" % (turn * 50 + n), 0): 0 for n in range(50)})
        if client.error:
            break
    assert_eq(SESSION_NOT_FOUND, client.error)
    assert used("state") <= before, "the session is not released"


allow_log("is short of memory")
with Broker("--set", f"memory.budget.bytes={256 * MIB}") as broker:
    assert_eq(256 * MIB, metric("memory_budget_bytes"))
    make_topic("none")
    make_topic("small")
    make_topic("huge", 1, f"max.message.bytes={4 * MIB}")
    append("huge/0", os.urandom(2 * MIB).hex().encode()[200:] + b"\n")
    make_topic("t", PARTITIONS)
    lines = b"".join(os.urandom(499).hex().encode() + b"\n" for _ in range(LINES))
    for partition in range(PARTITIONS):
        append(f"t/{partition}", lines)
    with Kafka("--memory-budget", str(128 * MIB), direct=True) as kafka:
        check_smaller_fetches()
    check_http()

with Broker("--set", f"memory.budget.bytes={16 * MIB}") as broker:
    with Kafka("--memory-budget", str(16 * MIB), direct=True) as kafka:
        check_large_records(is_lent=True)
        check_large_records(is_lent=False)
        check_share_fetches()
        check_share_sessions()
        check_half_sent_requests()
        check_compressed_pipeline()
        check_growing_session()
