#!/usr/bin/env python3
# flags: slow waits timeout=120
# Until leader.rebalance.delay.ms has passed, leadership does not return to a restarted broker, and
# prepare-stop does not hand partitions to it. A slow machine cannot make either happen early.
from three import *

DELAY_S = 8


def may_stop(node):
    node.append("cluster/control", b"prepare-stop\n")
    states.add(re.search(r" stop=(\S+)", node.read("cluster/controller").decode())[1])
    return "safe" in states


def leads(node):
    return str(node.number) in {part["leader"] for part in one.status("t")}


with Cluster("--set", f"leader.rebalance.delay.ms={DELAY_S * 1000}") as cluster:
    one, two, three = cluster
    one.append("cluster/control", b"create t num.partitions=3\n")
    cluster.wait_in_sync("t")
    three.stop()
    wait_until(lambda: not leads(three), 30)
    earliest, states = time.monotonic() + DELAY_S - 0.01, set()
    three.start()
    three.wait_ready()
    wait_until(lambda: may_stop(two) | leads(three) or pause(0.1), 60)
    assert time.monotonic() >= earliest, states
    wait_until(lambda: may_stop(two) and leads(three) or pause(0.1), 60)
