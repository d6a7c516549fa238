#!/usr/bin/env python3
# flags: slow waits timeout=120
# `health` shows the whole cluster's problems on every mount, also with a paused broker and without
# a quorum. A user sees only the topics that it may describe, and the output is bounded.
import signal

from health import await_clear, await_problem, matching, problems
from quotas import as_user
from three import *


def await_health(*nodes):
    """The disk of the machine that runs the test may be nearly full."""
    for node in nodes:
        wait_until(lambda node=node: all(p.name == "disk-used" for p in problems(node.mnt)), 30,
                   f"{node.mnt} has no problem")


def create(name, *replicas, settings=""):
    control = f"create {name} replication.factor={len(replicas)} {settings}\n"
    first.append("cluster/control", control.encode())
    wanted = ",".join(str(node.number) for node in replicas)
    first.append("cluster/control", f"reassign {name} 0 {wanted}\n".encode())
    wait_until(lambda: first.status(name)[0]["replicas"] == first.status(name)[0]["isr"] == wanted)


def interrupt_read():
    def on_signal(*_):
        raise InterruptedError
    signal.signal(signal.SIGUSR1, on_signal)
    with contextlib.suppress(InterruptedError):
        while True:
            first.read("health")


def check_paused():
    os.kill(third.pid, signal.SIGSTOP)
    try:
        with Child(interrupt_read) as child:
            wait_until(child.is_waiting)
            child.kill(signal.SIGUSR1)
            child.result()
        await_problem("broker-unchecked", f"brokers/{third.number}", "did not respond", first.mnt)
    finally:
        os.kill(third.pid, signal.SIGCONT)
    await_clear("broker-unchecked", mount=first.mnt)


def check_hidden_topic():
    """The coordinator, which may have no replica, sends the topic's permissions with the line."""
    os.mkdir(first.path("groups/g"))
    os.chmod(first.path("groups/g"), 0o755)
    first.append("groups/g/config", b"max.poll.interval.ms=1000\n")
    first.append("topics/strict/0", b"a\nb\n")
    first.append("groups/g/seek", b"strict 0 0\n")
    first.append("cluster/control", b"delete-records strict 0 2\n")
    cluster.converge("strict")
    for node in *cluster, client:
        await_problem("group-lost-records", "groups/g", "2 records of topics/strict", node.mnt)
        if os.getuid() == 0:
            seen = wait_until(lambda node=node: as_user(
                3000, matching, "group-lost-records", "groups/g", node.mnt), 30)
            assert "strict" not in seen[0].text, seen
    client.append("groups/g/config", b"health.idle.ms=-1\n")


def check_down():
    third.kill()
    down = f"brokers/{third.number}"
    for node in first, second, client:
        await_problem("broker-down", down, mount=node.mnt)
        await_problem("partitions-offline", "topics/alone", f"broker {third.number}", node.mnt)
        await_problem("under-min-isr", "topics/strict", mount=node.mnt)
        await_problem("under-replicated", "more", "at least [1-9]", node.mnt)
    assert_eq(21, len(matching("under-replicated", mount=first.mnt)))
    assert_eq([], matching("broker-unchecked", mount=first.mnt))
    since = {matching("broker-down", down, node.mnt)[0].since for node in (first, second, client)}
    assert_eq(1, len(since), since)
    assert b'health_problems{name="broker-down",level="warning"} 1\n' in first.read("metrics")
    if os.getuid() == 0:
        seen = {p.object for p in as_user(3000, problems, client.mnt)}
        assert {down, "topics/alone"} <= seen and "topics/strict" not in seen, seen
    assert down.encode() in run(TOPICFS, "file", first.data, "cat", "health", cwd="/")

    second.kill()
    for node in first, client:
        await_problem("no-quorum", "cluster", mount=node.mnt)
    assert_eq(since, {matching("broker-down", down, first.mnt)[0].since})
    for node in second, third:
        node.start()
    for node in second, third:
        node.wait_ready()
    await_clear("no-quorum", mount=first.mnt)
    await_clear("broker-down", mount=first.mnt)
    await_clear("partitions-offline", mount=first.mnt)
    await_clear("under-min-isr", mount=first.mnt)
    await_clear("under-replicated", mount=first.mnt)


cluster = Cluster("--set", "broker.session.timeout.ms=3000")
with cluster, Mount("c", [cluster[1].port]) as client:
    await_health(*cluster, client)
    first = cluster[int(cluster[1].read("cluster/controller").split()[0][3:])]
    second, third = (node for node in cluster if node is not first)
    check_paused()
    create("alone", third)
    create("strict", first, third, settings="min.insync.replicas=2")
    os.chmod(first.path("topics/strict"), 0o700)
    check_hidden_topic()
    for number in range(22):
        os.mkdir(first.path(f"topics/t{number}"))
    await_health(*cluster)
    check_down()
    await_health(*cluster, client)
