#!/usr/bin/env python3
# flags: timeout=120
# A single broker raises an older directory to the version of 0.4.0 even with
# upgrade.finalize=manual. Finalizing stores the old defaults as dynamic settings, unless the
# configuration names them. A backup stays as it is, and only its restored copy is raised.
from lib import releases as golden
from lib.raising import MANUAL, check_raised, stored_objects
from t import CASE_DIR, TOPICFS, assert_eq, run
from three import BucketMount, Node

LINES = "broker=all log.storage.format=lines"
UNCOMPRESSED = "broker=all compression.type=uncompressed"
CONFIGURED = ["--set", "compression.type=producer", "--set", "log.storage.format=batches"]


def pinned(node: Node) -> list[str]:
    lines = node.read("cluster/overrides").decode().splitlines()
    return [line for line in lines if "storage" in line or "compression" in line]


def compression(node: Node) -> bytes:
    return node.read("topics/once/config").split(b"compression.type=")[1].split()[0]


def finalize(release: str, options: list[str], wanted: list[str]) -> None:
    shown, cluster = golden.unpack(release, "single-killed"), golden.brokers(1)
    node = cluster[1]
    node.argv += MANUAL + options
    with cluster:
        check_raised(node)
        before = compression(node)
        assert_eq([], pinned(node))
        node.append("cluster/control", b"finalize\n")
        node.restart()
        assert_eq((wanted, before), (pinned(node), compression(node)), release)
        assert b" gateways=new" in node.read("cluster/controller")
        golden.check_files(node, shown, golden.RECORDS)
        node.append("cluster/control", b"set compression.type=\nset log.storage.format=\n")
        assert_eq(([], b"producer"), (pinned(node), compression(node)), release)


def restore(release: str, name: str) -> None:
    shown, cluster = golden.unpack(release, name), golden.brokers(1)
    node, objects = cluster[1], stored_objects()
    node.wipe()
    node.argv += MANUAL
    with BucketMount("bucket", golden.URL) as mount:
        golden.check_tiered(mount, shown)
    run(TOPICFS, "restore", "--from", golden.URL, "--data", node.data, cwd=CASE_DIR)
    assert_eq(objects, stored_objects())
    with cluster:
        check_raised(node)
        golden.check_tiered(node, shown)
    assert objects <= stored_objects(), "the backup was changed"


golden.isolate()
finalize("a5058bed", [], [UNCOMPRESSED, LINES])
finalize("a5058bed", CONFIGURED, [])
finalize("fc7f0ee8", [], [LINES])
finalize("fd1a0434", [], [LINES])
finalize("47e0a9ce", [], [])
restore("fc7f0ee8", "single-killed")
restore("fd1a0434", "cluster-killed")
