#!/usr/bin/env python3
"""Watches survive kills and reloads during a wake-up, and the notifier never holds up the end."""

import os
import signal

from t import (MNT, STOP_S, TOPICFS, Broker, allow_log, append, assert_eq, child_pids, has_ended,
               is_stopped, sleep_in_mount, make_topic, open_paths, run, topic, wait_until)
from watchers import Watcher

allow_log("was killed by signal 9")


def begin_wake_up(name):
    """Returns the notifier, which waits in a request to the stopped broker, and the watchers."""
    make_topic(name)
    crowd = Watcher(topic(name + "/0"))
    for _ in range(300):
        crowd.add(crowd.path)
    watchers = [Watcher(topic(name + file)) for file in ("/0", "/all", "")]

    def is_caught():
        os.kill(broker.pid, signal.SIGCONT)
        append(name + "/0.lines", b"x\n")
        os.kill(broker.pid, signal.SIGSTOP)
        wait_until(lambda: is_stopped(broker.pid))
        pids = [pid for pid in child_pids(broker.pid, "topicfs-notify") if sleep_in_mount(pid)]
        # A batch that has already reached the file watchers may have no further event for them.
        return not (watchers[0].take() | watchers[1].take()) and pids

    (notifier,) = wait_until(is_caught, 20, "the notifier is in a request")
    for watcher in watchers:
        watcher.take()
    return notifier, crowd, watchers


def kill_broker(_notifier):
    os.kill(broker.pid, signal.SIGKILL)


def kill_notifier(notifier):
    os.kill(notifier, signal.SIGKILL)
    os.kill(broker.pid, signal.SIGCONT)


def reload(notifier):
    os.kill(notifier, signal.SIGSTOP)
    os.kill(broker.pid, signal.SIGCONT)
    run(TOPICFS, "reload", MNT, cwd="/")


def survives(fault):
    name = fault.__name__
    notifier, crowd, watchers = begin_wake_up(name)
    assert "/dev/fuse" not in open_paths(notifier)
    fault(notifier)
    wait_until(lambda: has_ended(notifier))
    crowd.close()
    for line in b"", b"later\n", b"last\n":
        if line:
            append(name + "/0.lines", line)
        for watcher in watchers:
            watcher.follow(topic(name + "/0"), line)


def stop():
    broker.process.terminate()
    os.kill(broker.pid, signal.SIGCONT)
    assert_eq(0, broker.process.wait(STOP_S))


def unmount():
    run("umount", "-c", MNT, cwd="/")
    # This also removes the mount from any mount namespace that another case has just created.
    os.rmdir(MNT)
    os.kill(broker.pid, signal.SIGCONT)
    assert_eq(0, broker.process.wait(STOP_S))


with Broker("--set", "journal.bytes=0") as broker:
    for each in kill_broker, kill_notifier, reload:
        survives(each)
    for end in [broker.kill, stop] + [unmount] * (os.geteuid() == 0):
        pid = begin_wake_up(end.__name__)[0]
        end()
        wait_until(lambda pid=pid: has_ended(pid))
        broker.start()
