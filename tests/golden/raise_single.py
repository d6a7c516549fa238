#!/usr/bin/env python3
# flags: timeout=120
# A single broker raises an older directory to the version of 0.5.0 even with
# upgrade.finalize=manual. That stores the old defaults as dynamic settings, unless the
# configuration names them. A backup stays as it is, and only its restored copy is raised.
from lib import releases as golden
from lib.raising import (
    CONFIGURED,
    LINES,
    MANUAL,
    UNCOMPRESSED,
    check_configured,
    check_raised,
    pinned,
    stored_objects,
    topic_setting,
)
from t import CASE_DIR, TOPICFS, assert_eq, run
from three import BucketMount, Node


def defaults(node: Node) -> tuple[list[str], str]:
    return pinned(node), topic_setting(node, "once", "compression.type")


def finalize(release: str, options: list[str], overrides: list[str]) -> None:
    shown, cluster = golden.unpack(release, "single-killed"), golden.brokers(1)
    node = cluster[1]
    node.argv += MANUAL + options
    wanted = overrides, "uncompressed" if UNCOMPRESSED in overrides else "producer"
    with cluster:
        check_raised(node)
        assert_eq(wanted, defaults(node), release)
        if options:
            check_configured(node)
        else:
            assert_eq("true", topic_setting(node, "once", "sync"), release)
        node.append("cluster/control", b"finalize\n")
        node.restart()
        assert b"unfinalized" not in node.read("cluster/controller")
        assert_eq(wanted, defaults(node), release)
        golden.check_files(node, shown, golden.RECORDS)
        node.append("cluster/control", b"set compression.type=\nset log.storage.format=\n")
        assert_eq(([], "producer"), defaults(node), release)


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
