"""Helpers for the cases that raise metadata from before 0.4.0."""
import hashlib
import pathlib

from t import assert_eq, assert_errno
from three import Node

from lib.releases import STORE

MANUAL = ["--set", "upgrade.finalize=manual"]
ADVICE = "upgrade to 0.4.0 and finalize first, or stop all brokers"


def check_raised(node: Node) -> None:
    """The node accepts the formats of 0.4.0, and no newer ones."""
    node.append("groups/g/config", b"health.idle.ms=60000\n")
    assert_errno("ENOTSUP", node.append, "groups/g/config", b"commit=shell\n")
    assert b" upgrade=unfinalized" in node.read("cluster/controller")


def check_stops(node: Node) -> None:
    node.start()
    assert_eq(1, node.process.wait(60), node.said())
    assert ADVICE in node.said().splitlines()[-2], node.said()
    assert ": ready" not in node.said()


def stored_objects() -> set[tuple[pathlib.Path, str]]:
    return {(path, hashlib.sha256(path.read_bytes()).hexdigest())
            for path in pathlib.Path(STORE).rglob("*") if path.is_file()}
