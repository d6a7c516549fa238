#!/usr/bin/env python3
# flags: timeout=180
# A stopped cluster from before 0.5.0 is raised by a quorum of new brokers although one broker is
# dead. A single broker serves nothing, and stops if it reaches a broker that is too old. The raise
# ignores upgrade.finalize=manual, and overrides no configured setting with an old default.
import os

from lib import releases as golden
from lib.raising import CONFIGURED, MANUAL, check_configured, check_raised, check_stops
from t import allow_log, assert_errno, wait_until
from three import Mount, Node


def start_as_too_old(node: Node) -> None:
    """The simulated release announces wire version 10."""
    binary, node.argv[0] = node.argv[0], os.environ["BUILD"] + "/tests/mount/newer"
    node.start(env=os.environ | {"WIRE_VERSION_10": "1"})
    node.argv[0] = binary


def halt(node: Node) -> None:
    node.process.terminate()
    node.process.wait(60)


def is_blocked_by_broker_3(node: Node) -> bool:
    assert_errno("EBUSY", node.append, "cluster/control", b"finalize\n")
    return b"broker 3 is down" in node.read("errors")


def check(release: str) -> None:
    shown, cluster = golden.unpack(release, "cluster-killed"), golden.brokers(3)
    one, two, three = cluster
    try:
        start_as_too_old(three)
        check_stops(one)
        check_stops(Mount("client", [three.port]))
        halt(three)

        one.start()
        wait_until(lambda: "waiting for a controller" in one.said(), 60, "a lone broker waits")
        assert not one.is_ready()
        two.start()
        for node in one, two:
            node.wait_ready()
            check_raised(node)
            golden.check_files(node, shown, golden.RECORDS)
        wait_until(lambda: is_blocked_by_broker_3(one), 30, "the others are registered")

        # Now the broker that is too old is rejected, and stops no other broker.
        start_as_too_old(three)
        two.restart()
        wait_until(lambda: "wire version 10 is too old" in two.said(), 60, "the rejection")
        check_raised(two)
        halt(three)

        three.start()
        three.wait_ready()
        golden.check_new_formats(three)
        golden.check_files(three, shown, golden.RECORDS)
    finally:
        cluster.__exit__(None, None, None)
    golden.verify(*(node.data for node in cluster))


def check_configuration() -> None:
    """Both old defaults apply to a cluster from before 0.2.0."""
    golden.unpack("a5058bed", "cluster-clean")
    cluster = golden.brokers(3)
    for node in cluster:
        node.argv += MANUAL + CONFIGURED
    with cluster:
        for node in cluster:
            check_raised(node)
            check_configured(node)


golden.isolate()
allow_log("too old|ended after an error|rejected")
check("fd1a0434")
check("fc7f0ee8")
check_configuration()
