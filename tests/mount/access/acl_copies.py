#!/usr/bin/env python3
"""The broker writes Kafka transactions and dead letters on behalf of a user. That user needs the
permissions for each target, and `describe` is not enough."""
import contextlib
import os
import socket

from clients import Kafka
from kafka_wire import Connection, Transactional, pack, sized
from t import DATA, MNT, Broker, append, assert_eq, assert_errno, make_topic, read, skip

TOPIC_DENIED, GROUP_DENIED = 29, 30


class BrokerConnection(Connection):
    """Connects to the broker's socket as user 1001, so that only the broker checks the requests."""

    def __init__(self) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        with contextlib.chdir(DATA):
            self.socket.connect("socket")
        self.responses = self.socket.makefile("rb")
        # The hello of lib/protocol/socket.h, for the Kafka service.
        self.socket.sendall(sized(pack("4shbqbIII", b"TFSK", 1, 0, 0, 1, 1001, 1001, 0) + bytes(7)))
        welcome = self.responses.read(int.from_bytes(self.responses.read(4), "big"))
        assert_eq(bytes(2), welcome[:2])


def allow(rule: str) -> None:
    append("../cluster/acls", f"allow User:1001 {rule}\n".encode())


def transactions(port: int) -> None:
    make_topic("t")
    os.mkdir(f"{MNT}/groups/g")
    allow("describe topic t")
    allow("describe group g")
    p = Transactional(Connection(port, "1001", "1001-token"), b"x")
    assert_eq([0, TOPIC_DENIED, GROUP_DENIED], [p.begin(), p.produce(0, b"denied"), p.offsets(0)])
    gateway, p.via = p.via, BrokerConnection()
    assert_eq(GROUP_DENIED, p.offsets(0))
    p.via.close()
    p.via = gateway
    allow("write topic t")
    allow("read group g")
    assert_eq([0, TOPIC_DENIED], [p.produce(0, b"allowed"), p.offsets(0)])
    allow("read topic t")
    assert_eq([0, 0], [p.offsets(0), p.commit()])
    assert_eq(b"allowed\n", read("t/0"))


def dead_letters() -> None:
    make_topic("g.dlq")
    allow("describe topic g.dlq")
    os.chown(f"{MNT}/groups/g", 1001, 1001)
    assert_errno("EACCES", append, "../groups/g/reject", b"t 0 0\n")
    allow("write topic g.dlq")
    append("../groups/g/reject", b"t 0 0\n")
    assert_eq(b"allowed\n", read("g.dlq/0"))


if os.geteuid():
    skip("needs root")
os.umask(0o077)
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.write("1001-token 1001:1001\n")
with Broker("--set", "mount.kernel.permissions=false"), Kafka("--tokens", "tokens") as kafka:
    transactions(kafka.port)
    dead_letters()
