#!/usr/bin/env python3
# flags: slow timeout=180
# Release 0.5.0 runs on the directories of 0.2.0 or 0.4.0, and is not finalized. A new broker or
# mount stops next to it, and 0.5.0 then continues on that directory. Once all brokers have stopped,
# two new ones raise the version, and the third replays that with 0.5.0.
from lib import releases as golden
from lib.raising import ADVICE, MANUAL, check_raised, check_stops
from openmetrics import read_metrics
from t import TOPICFS, allow_log, assert_eq, run
from three import Mount, Node, release

OLD = release("4d202322")
UNFINALIZED, RAISED = 11, 12  # the wire versions of 0.4.0 and 0.5.0


def version(node: Node) -> float:
    return read_metrics(node.mnt)[0]["topicfs_finalized_wire_version"]


def check(commit: str) -> None:
    shown, cluster = golden.unpack(commit, "cluster-killed"), golden.brokers(3)
    one, two, three = cluster
    for node in cluster:
        node.install(OLD)
        node.argv += MANUAL
    with cluster:
        one.install(TOPICFS)
        assert run(TOPICFS, "reload", one.mnt, cwd="/", limit_s=60, status=None)[0]
        assert ADVICE in one.said()
        golden.check_files(one, shown, golden.RECORDS)
        one.stop()
        check_stops(one)
        check_stops(Mount("client", [two.port]))
        one.install(OLD)
        one.start()
        one.wait_ready()
        assert_eq([UNFINALIZED] * 3, [version(node) for node in cluster])
        golden.check_files(one, shown, golden.RECORDS)

        for node in cluster:
            node.stop()
        for node in one, two:
            node.install(TOPICFS)
            node.start()
        for node in one, two:
            node.wait_ready()
            check_raised(node)
        three.start()
        three.wait_ready()
        assert_eq([RAISED] * 3, [version(node) for node in cluster])
        golden.wait_until_online(cluster)
        golden.check_files(three, shown, golden.RECORDS)


golden.isolate()
allow_log("too old|ended after an error|reload")
check("47e0a9ce")
check("fc7f0ee8")
