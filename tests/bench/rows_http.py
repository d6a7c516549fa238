"""Benchmarks of `topicfs http`: requests on keep-alive connections, and event stream costs."""
import os
import re
import socket
import subprocess

STREAMS = 1000
LINE = 100
LIMIT_S = 30


class Web:
    """The HTTP gateway, started on the broker's mount for one run."""

    def __init__(self, bench, preexec):
        side = bench.sides["topicfs"]
        side.check()
        self.side, self.pattern = side, side.fresh()
        self.proc = subprocess.Popen(
            [side.mount.argv[0], "http", "--mount", side.mount.dir, "--listen", "127.0.0.1:0"],
            stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, preexec_fn=preexec)
        self.port = int(re.search(r":(\d+)/$", self.proc.stderr.readline().strip())[1])

    def path(self):
        topic = os.path.basename(os.path.dirname(self.pattern))
        return f"api/v1/topics/{topic}/messages"

    def rss_kib(self):
        with open(f"/proc/{self.proc.pid}/status") as status:
            return next(int(line.split()[1]) for line in status if line.startswith("VmRSS:"))

    def __enter__(self):
        return self

    def __exit__(self, *why):
        self.proc.terminate()
        self.proc.wait()
        self.proc.stderr.close()
        self.side.drop(self.pattern)


def posts(bench, preexec, connections, records):
    """Posts requests of `records` records each, with one request in flight per connection."""
    def run():
        with Web(bench, preexec) as web:
            return bench.client("post", "--path", f"{web.port}/{web.path()}", "--writers",
                                connections, "--size", records * LINE, "--seconds", bench.seconds)
    return run


def streams(bench, preexec):
    """Measures the gateway's memory with many event streams that have each delivered one event."""
    def run():
        with Web(bench, preexec) as web:
            before = web.rss_kib()
            clients = [socket.create_connection(("127.0.0.1", web.port), LIMIT_S)
                       for _ in range(STREAMS)]
            for client in clients:
                client.sendall(f"GET /{web.path()} HTTP/1.1\r\nHost: localhost\r\n"
                               "Accept: text/event-stream\r\n\r\n".encode())
            for client in clients:
                client.recv(1000)
            bench.client("append", "--path", web.pattern.replace("{}", "0"), "--count", 1)
            for client in clients:
                while b"data: " not in client.recv(10000):
                    pass
            after = web.rss_kib()
            for client in clients:
                client.close()
        return {"rss": after - before}
    return run


def rows(bench, preexec, Row, Metric):
    found = []
    for key, title, connections, records in (
            ("post1", "POST of one record, 1 connection", 1, 1),
            ("post16", "POST of one record, 16 connections", 16, 1),
            ("post1000", "POST of 1,000 records, 4 connections", 4, 1000)):
        found.append(Row(key, "http", {"topicfs": posts(bench, preexec, connections, records)},
                         [Metric(title, "rate", "/s", under=None)]))
    found.append(Row("events", "http", {"topicfs": streams(bench, preexec)}, [
        Metric("RSS of 1,000 event streams", "rss", "KiB", under=None)], rounds=1))
    return found
