#!/usr/bin/env python3
# flags: slow timeout=120
# Event streams at the end of a topic share one read. Each still gets its own records exactly once,
# whatever its position, filter, speed, permissions and quota.
import http.client
import socket
import ssl

from logins import set_logins
from openmetrics import read_metrics
from quotas import *
from web import API, Web

CERT, KEY = CASE_DIR + "/cert.pem", CASE_DIR + "/key.pem"


class Events:
    def __init__(self, name, query="", uid=ANNA, **headers):
        self.http = http.client.HTTPConnection("127.0.0.1", web.port, timeout=30)
        self.http.sock = self.socket = socket.socket()
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
        self.socket.settimeout(30)
        self.socket.connect(("127.0.0.1", web.port))
        if web.tls:
            self.http.sock = self.socket = ssl.create_default_context(cafile=CERT).wrap_socket(
                self.socket, server_hostname="localhost")
        self.http.request("GET", f"{API}topics/{name}/messages?{query}", headers={
            "Accept": "text/event-stream", "Authorization": f"Bearer {uid}", **headers})
        self.answer = self.http.getresponse()
        assert_eq(200, self.answer.status)
        self.id = None

    def next(self):
        """Returns the data of the next record or error, or None at the end of the response."""
        kind = None
        for line in self.answer:
            name, _, text = line.decode().rstrip("\n").partition(": ")
            if name == "id":
                self.id = text
            elif name in ("event", ""):
                kind = text
            elif name == "data" and kind != "progress":
                return json.loads(text)
        return None

    def values(self, cnt):
        return [self.next()["value"] for _ in range(cnt)]

    def close(self):
        self.answer.close()
        self.http.close()


def metric(name):
    return read_metrics(MNT)[0][name]


def reads_for_one_record(name, streams):
    before = metric('topicfs_requests_total{kind="read"}')
    append(f"{name}/0", b"match\n")
    for each in streams:
        assert_eq(["match"], each.values(1))
    return metric('topicfs_requests_total{kind="read"}') - before


def await_sharing(name, streams):
    """Reading the metrics takes a few reads too."""
    assert len(streams) >= 12
    wait_until(lambda: reads_for_one_record(name, streams) < 10, 30, "the streams share a read")


@contextlib.contextmanager
def audience(name, *queries):
    make_topic(name, 4)
    os.chmod(topic(name), 0o755)
    append(f"{name}/1", b"old\n")
    streams = [Events(name, query) for query in (*queries, *[""] * 12)]
    streams.append(Events(name, Connection="close"))
    await_sharing(name, streams)
    yield streams
    for each in streams:
        each.close()


def assert_gets(stream, records):
    """Checks the records of each partition, and their order."""
    got = {p: [] for p in records}
    for _ in range(sum(map(len, records.values()))):
        record = stream.next()
        got[record["partition"]].append(record["value"])
    assert got == records


def check_positions(name):
    only_matches = "filter=value%20%3D%3D%20%22match%22"
    with audience(name, only_matches, "partition=0", "partition=0") as streams:
        filtered, of_zero, also_of_zero, *others = streams
        resume_at = others[0].id
        append(f"{name}/0", b"a\n")
        append(f"{name}/2", b"match\n")
        for each in others:
            assert_gets(each, {0: ["a"], 2: ["match"]})
        assert_eq([["match"], ["a"], ["a"]], [each.values(1) for each in streams[:3]])
        streams.append(Events(name, **{"Last-Event-ID": resume_at}))
        assert_gets(streams[-1], {0: ["a"], 2: ["match"]})
        streams.append(Events(name))
        await_sharing(name, streams)
        with open(topic(f"{name}/config"), "w") as config:
            config.write("num.partitions=5\n")
        append(f"{name}/4", b"new\n")
        for each in others:
            assert_eq(["new"], each.values(1))
        os.rmdir(topic(name))
        for each in (filtered, of_zero, also_of_zero, *others):
            assert_eq(("ESTALE", None), (each.next()["errno"], each.next()))


def check_slow_streams(name):
    with audience(name) as streams:
        fast, *slow = streams
        records = {p: [] for p in range(4)}
        for i in range(400):
            values = [f"{i}.{k}." + "x" * 5000 for k in range(3)]
            records[i % 4] += values
            append(f"{name}/{i % 4}", "".join(value + "\n" for value in values).encode())
            assert_eq(values, fast.values(3))
        for each in slow:
            assert_gets(each, records)
        await_sharing(name, streams)
        records = {1: ["before", "y" * 200000, "after"]}
        append(f"{name}/1", "".join(value + "\n" for value in records[1]).encode())
        for each in streams:
            assert_gets(each, records)
        await_sharing(name, streams)


def check_retention():
    with audience("kept") as streams:
        fast, slow = streams[:2]
        for _ in range(1000):
            append("kept/1", b"x" * 15000 + b"\n")
            fast.next()
        write_to(f"{MNT}/cluster/control", b"delete-records kept 1 latest\n")
        append("kept/1", b"last\n")
        offsets = []
        while "errno" not in (event := slow.next()):
            offsets.append(event["offset"])
        assert_eq(list(range(1, len(offsets) + 1)), offsets)
        assert_eq(("ESTALE", ["last"]), (event["errno"], slow.values(1)))


def check_users():
    with audience("shut") as streams:
        bobs = [Events("shut", uid=BOB) for _ in range(12)]
        await_sharing("shut", streams + bobs)
        write_to(f"{MNT}/cluster/acls", f"deny User:{ANNA} read topic shut\n".encode())
        append("shut/0", b"secret\n")
        for each in streams:
            assert_eq((403, None), (each.next()["status"], each.next()))
        for each in bobs:
            assert_eq(["secret"], each.values(1))
        set_quotas(f"user={BOB} consumer_byte_rate=100000000")
        wait_until(lambda: all(reads_for_one_record("shut", bobs) >= len(bobs) for _ in range(20)))
        set_quotas(f"remove user={BOB}")
        for each in bobs:
            each.close()


prepare_users()
run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
    "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost", "-keyout", KEY,
    "-out", CERT, cwd=CASE_DIR)
with Broker():
    set_logins("open")
    with Web("--tokens", TOKENS) as web:
        check_positions("plain")
        check_slow_streams("slow")
        check_retention()
        check_users()
        wait_until(lambda: metric("topicfs_files_open") <= 2)
    with Web("--tokens", TOKENS, "--tls-cert", CERT, "--tls-key", KEY, tls=CERT) as web:
        check_positions("tls")
        check_slow_streams("slow-tls")
