"""Helpers for the cases that raise metadata from before 0.5.0."""
import hashlib
import pathlib

from clients import Kafka
from kafka_administration import Administrator
from t import assert_eq, wait_until
from three import Node

from lib.releases import STORE

MANUAL = ["--set", "upgrade.finalize=manual"]
ADVICE = "upgrade to it and finalize first, or stop all brokers"
LINES = "broker=all log.storage.format=lines"
UNCOMPRESSED = "broker=all compression.type=uncompressed"
CONFIGURED = ["--set", "compression.type=producer", "--set", "log.storage.format=batches",
              "--set", "log.sync=false"]


def pinned(node: Node) -> list[str]:
    """Returns the dynamic settings that would override CONFIGURED."""
    lines = node.read("cluster/overrides").decode().splitlines()
    return [line for line in lines if any(w in line for w in ("storage", "compression", "sync"))]


def topic_setting(node: Node, topic: str, name: str) -> str:
    lines = node.read(f"topics/{topic}/config").decode().splitlines()
    return dict(line.split("=", 1) for line in lines if "=" in line)[name]


def check_configured(node: Node) -> None:
    """The values of CONFIGURED are in effect. A cluster syncs until every broker has reported its
    log.sync."""
    assert_eq([], pinned(node))
    assert_eq("producer", topic_setting(node, "once", "compression.type"))
    wait_until(lambda: topic_setting(node, "once", "sync") == "false", 30, "log.sync=false")
    # `config` does not list the default of this setting.
    with Kafka(mount=node.mnt) as gateway:
        assert_eq("batches", Administrator(gateway.port).describe("once")["storage.format"].value)


def check_raised(node: Node) -> None:
    """The node accepts the formats of 0.5.0, but has not finalized."""
    node.append("groups/g/config", b"health.idle.ms=60000\ncommit=shell\n")
    assert b" upgrade=unfinalized" in node.read("cluster/controller")


def check_stops(node: Node) -> None:
    node.start()
    assert_eq(1, node.process.wait(60), node.said())
    assert ADVICE in node.said().splitlines()[-2], node.said()
    assert ": ready" not in node.said()


def stored_objects() -> set[tuple[pathlib.Path, str]]:
    return {(path, hashlib.sha256(path.read_bytes()).hexdigest())
            for path in pathlib.Path(STORE).rglob("*") if path.is_file()}
