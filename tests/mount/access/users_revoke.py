#!/usr/bin/env python3
# flags: slow
# On three brokers, a change of users on one reaches the gateways of the others. It closes exactly
# the Kafka connections and the HTTP streams whose login it revokes, including lent connections.
import http.client

from three import *
from clients import *
from kafka_wire import Connection, batch
from logins import *
from web import Client, Web

if os.geteuid():
    skip("needs root")
TOKEN = "annas-0123456789"
ANNA = f"anna uid=1001 gid=1001 password=pw token={TOKEN}"


def direct_requests():
    return re.search(rb"^topicfs_kafka_direct_requests_total (\d+)", cluster[2].read("metrics"),
                     re.MULTILINE)[1]


def is_served(via):
    try:
        via.send(3, 1, b"\0\0\0\0")
    except OSError:
        return False
    return not is_closed(via)


class Clients:
    """A connection to each Kafka gateway, the first of them lent, and an HTTP stream."""

    def __init__(self, user, secret):
        self.kafka = [Connection(gateway.port) for gateway in (direct, relayed)]
        for via in self.kafka:
            wait_until(lambda via=via: not via.log_in(user, secret), 30, "the login succeeds")
        before = direct_requests()
        assert any(self.kafka[0].produce(b"t", batch([b"x"])) is not None
                   and direct_requests() != before for _ in range(100)), "it is not lent"
        self.http = Client(web.port).http
        self.http.request("GET", "/api/v1/topics/quiet/messages",
                          headers={"Accept": "text/event-stream", **basic(user, secret)})
        self.stream = self.http.getresponse()
        assert_eq(200, self.stream.status)

    def assert_open(self):
        assert all(is_served(via) for via in self.kafka)
        mark = os.urandom(8).hex().encode()
        cluster[1].append("topics/quiet/0", mark + b"\n")
        assert any(mark in line for line in self.stream)

    def wait_closed(self):
        assert all(is_closed(via) for via in self.kafka)
        with contextlib.suppress(http.client.IncompleteRead):
            self.stream.read()


def change(text):
    write_users(text, cluster[1].mnt)


def count_files():
    return [len(os.listdir(f"/proc/{gateway.process.pid}/fd")) for gateway in (direct, relayed)]


def write_tokens(text):
    with open("tokens", "w", encoding="utf-8") as f:
        f.write(text)


os.chmod(CASE_DIR, 0o755)
write_tokens("first 4000\nsecond 4000\n")
OPTIONS = ("--users", "--tokens", "tokens")
with Cluster() as cluster, Kafka(*OPTIONS, direct=True, mount=cluster[2].mnt) as direct, \
        Kafka(*OPTIONS, direct=False, mount=cluster[3].mnt) as relayed, \
        Web(*OPTIONS, mount=cluster[3].mnt) as web:
    set_logins("open", cluster[1].mnt)
    for name in ("t", "quiet"):
        os.mkdir(cluster[1].path("topics/" + name))
        cluster.wait_in_sync(name)
    change(ANNA + "\nbob password=pw")
    bob, by_password, by_token = Clients("bob", "pw"), Clients("anna", "pw"), Clients("anna", TOKEN)

    change("anna password=new groups=7\nremove anna token")
    by_token.wait_closed()
    by_password.assert_open()

    files = count_files()
    for text in ("remove anna\n" + ANNA, "anna uid=1002", "anna gid=5", "remove anna"):
        change(ANNA)
        cluster.converge()
        anna = Clients("anna", "pw")
        change(text)
        anna.wait_closed()
    by_password.wait_closed()
    wait_until(lambda: all(now < before for now, before in zip(count_files(), files, strict=True)),
               30, "the gateways have released the connections")
    for gateway in (direct, relayed):
        assert not scram(Connection(gateway.port), MECHANISMS[0], "anna", "pw")

    first, second = Clients("4000", "first"), Clients("4000", "second")
    write_tokens("second 4000\n")
    first.wait_closed()
    second.assert_open()
    bob.assert_open()

    # A client-only mount changes users and serves a gateway too.
    with Mount("client", [node.port for node in cluster]) as mount, \
            Web("--users", mount=mount.mnt) as remote:
        write_users("dora password=pw", mount.mnt)
        assert_eq(200, remote.get("topics", **basic("dora", "pw")).status)

    # A broker that was down gets the changes, and so does its gateway.
    cluster[2].kill()
    change("carl password=pw")
    cluster[2].start()
    wait_until(lambda: scram(Connection(direct.port), MECHANISMS[1], "carl", "pw"), 30)
