#!/usr/bin/env python3
# flags: timeout=120
"""A job of `work` or `pipe` runs once, although it outlasts connections, gateways and brokers."""

import contextlib
import fcntl
import json
import os
import pathlib
import signal
import subprocess

from balancer import Balancer
from t import CASE_DIR, TOPICFS, assert_eq, wait_until
from thin import Gateway, client_options
from three import Cluster

HERE = pathlib.Path(CASE_DIR)
# It notes its start, and then waits until the file named by its record is unlocked.
JOB = 'read -r job; echo "$job" >>runs.$0; flock "$job" echo "$job"'
GROUPS = "queue", "group", "pipe"


def start(name, subcommand, *args):
    (HERE / f"runs.{name}").touch()
    with open(HERE / f"errors.{name}", "ab") as errors:
        process = subprocess.Popen([TOPICFS, subcommand, *args, "--", "sh", "-c", JOB, name],
                                   cwd=HERE, stdout=subprocess.DEVNULL, stderr=errors)
    stack.callback(process.kill)
    stack.callback(lambda: print(name, runs(name), (HERE / f"errors.{name}").read_text()))
    return process


def runs(name):
    return (HERE / f"runs.{name}").read_text().split()


def members(group):
    state = json.loads(local.read(f"groups/{group}/state"))
    return {member["member_id"]: member["broker"] for member in state["members"]}


def begin_job(job, groups=GROUPS):
    """The job runs until the returned descriptor is closed."""
    gate = os.open(HERE / job, os.O_CREAT)
    fcntl.flock(gate, fcntl.LOCK_EX)
    local.append("topics/in/0", job.encode() + b"\n")
    wait_until(lambda: all(job in runs(group) for group in groups), 30, job)
    return gate


def await_commits(cnt, groups=GROUPS):
    for group in groups:
        path = f"groups/{group}/offsets/in/0"
        wait_until(lambda path=path: local.read(path).split()[:1] == [b"%d" % cnt], 60, group)


def await_broker(number):
    for group in GROUPS:
        wanted = dict.fromkeys(names[group], number)
        wait_until(lambda group=group, wanted=wanted: members(group) == wanted, 60, group)


with Cluster("--set", "offsets.topic.num.partitions=3") as cluster, contextlib.ExitStack() as stack:
    local = cluster[3]
    for directory in "topics/in", "topics/out", *("groups/" + group for group in GROUPS):
        os.mkdir(local.path(directory))
    local.append("groups/queue/config",
                 b"mode=queue\nmax.deliveries=1\nsession.timeout.ms=600000\n")
    local.append("groups/pipe/config", b"commit=manual\n")
    cluster.wait_in_sync("out")
    cluster.converge()
    gateways = [stack.enter_context(Gateway(data=cluster[n].data)) for n in (1, 2)]
    balancer = stack.enter_context(Balancer(gateways))
    options = client_options(balancer.url)
    worker = start("queue", "work", *options, "--jobs=2", "queue", "in")
    others = [start("group", "work", *options, "group", "in"),
              start("pipe", "pipe", *options, "pipe", "in", "out")]

    lock = begin_job("cut")
    wait_until(lambda: len(members("queue")) == 2)
    names = {group: list(members(group)) for group in GROUPS}
    for broker in 2, 1:
        balancer.cut()
        await_broker(broker)
    os.close(lock)
    await_commits(1)
    assert_eq([""] * 3, [(HERE / f"errors.{group}").read_text() for group in GROUPS])

    # This job ends while there is no gateway, and its broker never returns.
    lock = begin_job("crash")
    balancer.go_down()
    os.close(lock)
    cluster[1].kill()
    balancer.cut()
    await_commits(2)
    await_broker(2)
    assert_eq([["cut", "crash"]] * 3, [runs(group) for group in GROUPS])
    wait_until(lambda: local.read("topics/out/0") == b"cut\ncrash\n")

    # The second signal ends the worker during its job, which releases its members at once.
    for other in others:
        other.terminate()
    assert_eq([0, 0], [other.wait(30) for other in others])
    lock = begin_job("exit", ["queue"])
    worker.terminate()
    worker.send_signal(signal.SIGINT)
    worker.wait(30)
    wait_until(lambda: not any(members(group) for group in GROUPS), 30, "the release")
    os.close(lock)
