"""The HTTP gateway next to other servers: event streams against NATS, and synced appends against
Durable Streams. The variable DURABLE_STREAMS can name another build of that server."""
import contextlib
import http.client
import os
import pathlib
import selectors
import socket
import tempfile
import time

from results import Metric, Row
from rows_kafka import spawn
from rows_keys import NATS, process_tree
from rows_queue import broker, free_port, wait_listening, write
from sides import Failed, die_with_parent

DURABLE_STREAMS = (os.environ.get("DURABLE_STREAMS") or
                   "build/durable-streams/bin/durable-streams-server")
SUBSCRIBERS = 900
MESSAGES = 100
APPEND_BYTES = 256
# In a shorter run, accepting 256 connections would be a large part of the result.
APPEND_MIN_S = 1
LIMIT_S = 30


def cpu_ns(pids):
    """Unlike /proc/PID/stat, this clock is not rounded to ticks."""
    return sum(time.clock_gettime_ns(~int(pid) << 3 | 2) for pid in pids)


@contextlib.contextmanager
def gateway(bench):
    """Yields the mount, the gateway's port and the processes of both."""
    port = free_port()
    with broker(bench, options=("--http", f"127.0.0.1:{port}")) as mount:
        wait_listening(mount.proc, port)
        yield mount, port, process_tree(mount.proc.pid)


@contextlib.contextmanager
def server(argv, port):
    with spawn([*argv, str(port)], die_with_parent) as proc:
        try:
            wait_listening(proc, port)
            yield [proc.pid]
        finally:
            proc.kill()


def fan_out(port, pids, subscribe, confirmation, publish):
    """Publishes one message at a time, and waits until every subscriber has it."""
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        for _ in range(SUBSCRIBERS):
            peer = stack.enter_context(socket.create_connection(("127.0.0.1", port), LIMIT_S))
            peer.sendall(subscribe)
            while confirmation not in (data := peer.recv(65536)):
                if not data:
                    raise Failed("the server rejects a subscriber")
            selector.register(peer, selectors.EVENT_READ)
        before = cpu_ns(pids)
        for _ in range(MESSAGES):
            publish()
            left = SUBSCRIBERS
            while left:
                received = [key.fileobj.recv(65536) for key, _ in selector.select(LIMIT_S)]
                if not received or not all(received):
                    raise Failed("a subscriber does not get a message")
                left -= sum(data.count(b"HELLO") for data in received)
        return {"delivery": (cpu_ns(pids) - before) / MESSAGES / SUBSCRIBERS}


def event_streams(bench):
    with (gateway(bench) as (mount, port, pids),
          open(f"{mount.dir}/topics/jobs/0", "ab", buffering=0) as file):
        return fan_out(port, pids, b"GET /api/v1/topics/jobs/messages HTTP/1.1\r\n"
                       b"Host: localhost\r\nAccept: text/event-stream\r\n\r\n", b"retry:",
                       lambda: file.write(b"HELLO\n"))


def nats_subscriptions():
    port, connect = free_port(), b'CONNECT {"verbose":false}\r\n'
    with (server([NATS, "-a", "127.0.0.1", "-p"], port) as pids,
          socket.create_connection(("127.0.0.1", port), LIMIT_S) as publisher):
        publisher.sendall(connect)
        return fan_out(port, pids, connect + b"SUB jobs 1\r\nPING\r\n", b"PONG",
                       lambda: publisher.sendall(b"PUB jobs 5\r\nHELLO\r\n"))


def post(bench, port, path, pids, connections):
    before = cpu_ns(pids)
    run = bench.client("post", "--path", f"{port}/{path}", "--writers", connections,
                       "--line", APPEND_BYTES, "--size", APPEND_BYTES, "--seconds",
                       max(float(bench.seconds), APPEND_MIN_S))
    return run | {"append": (cpu_ns(pids) - before) / run["ops"]}


def synced_posts(bench, connections):
    with gateway(bench) as (_, port, pids):
        return post(bench, port, "api/v1/topics/jobs/messages?sync=true", pids, connections)


def ask(port, method, path, headers):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, LIMIT_S)) as web:
        web.request(method, path, headers=headers)
        response = web.getresponse()
        if response.status // 100 != 2:
            raise Failed(f"{method} {path}: {response.status} {response.read(200)!r}")
        return response.read()


def durable_stream_posts(bench, connections):
    """By default, that server responds when an append is synced."""
    port = free_port()
    with (tempfile.TemporaryDirectory(dir=bench.dir) as data,
          server([DURABLE_STREAMS, "--data-dir", data, "--host", "127.0.0.1", "--port"],
                 port) as pids):
        ask(port, "PUT", "/jobs", {"Content-Type": "application/json"})
        return post(bench, port, "jobs", pids, connections)


def group_pages(bench, others):
    """Measures the console's two requests for groups, with one group on the topic."""
    with gateway(bench) as (mount, port, pids):
        os.mkdir(f"{mount.dir}/topics/other")
        for i in range(others + 1):
            group = pathlib.Path(mount.dir, "groups", f"g{i}")
            group.mkdir()
            write(f"{group}/commit", b"other 0 0\n" if i else b"jobs 0 0\n")
        run = {}
        for name, path in (("topic", "topics/jobs/consumers"), ("all", "consumer-groups")):
            before = cpu_ns(pids)
            for _ in range(20):
                ask(port, "GET", "/api/v1/" + path, {})
            run[name] = (cpu_ns(pids) - before) / 20
        before = cpu_ns(pids)
        for path in pathlib.Path(mount.dir, "groups").iterdir():
            (path / "lag").read_bytes()
        files = cpu_ns(pids) - before
        return {"topicfs": run, "files": dict.fromkeys(run, files)}


def rows(bench):
    def appends(connections):
        return Row(f"post-sync{connections}", "http",
                   {"topicfs": lambda: synced_posts(bench, connections),
                    "Durable Streams": lambda: durable_stream_posts(bench, connections)},
                   [Metric(f"synced POST of 256 B, {connections} connections", "rate", "/s",
                           under="Durable Streams", least=1.2),
                    Metric("  CPU per append", "append", "ns", under="Durable Streams")], rounds=5)

    return [
        Row("group-pages", "http",
            {arm: lambda arm=arm: group_pages(bench, 2000)[arm] for arm in ("topicfs", "files")},
            [Metric("groups of a topic among 2,000, against reading each lag", "topic", "ns",
                    under="files", most=0.1),
             Metric("list of 2,000 groups, against reading each lag", "all", "ns", under="files",
                    most=0.2)], rounds=1),
        Row("events-shared", "http",
            {"topicfs": lambda: event_streams(bench), "NATS": nats_subscriptions},
            [Metric("CPU per delivery to 900 event streams", "delivery", "ns", under="NATS",
                    most=2)], rounds=3),
        appends(16), appends(256)]
