#!/usr/bin/env python3
# flags: slow waits timeout=120
# The tools of all three families show a Kafka producer's records. Their cat never locks a worker
# out of its pipe, whether or not the broker may inspect the system calls of other processes.
from clients import *
from families import *


def check_pipe(name):
    make_topic(name)
    make_group(name)
    append(f"{name}/0", b"one\n")
    # With O_DIRECT, every kernel splices by reading the file while it holds the pipe's lock.
    with (opened(group(f"{name}/topics/{name}"), os.O_RDONLY | os.O_DIRECT) as fd,
          Follower("cat", stdin=fd) as cat):
        wait_until(lambda: committed(name, name) == 1)
        with Child(cat.wait_for, b"one\n") as worker:
            worker.result()


def produce(name, value):
    kafka.kcat("-P", "-t", name, "-p", "0", stdin=value + b"\n")


with Broker(), Kafka() as kafka:
    check_family("uutils", produce)
    for tools in "gnu", "busybox", "uutils":
        with family(tools):
            check_pipe(tools)
            if tools != "uutils":
                check_tail(tools + "-tail", produce)

if not os.geteuid():
    with Broker(under=("setpriv", "--bounding-set=-sys_ptrace")):
        for tools in "gnu", "busybox", "uutils":
            with family(tools):
                check_pipe(tools + "-unseen")
