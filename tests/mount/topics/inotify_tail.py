#!/usr/bin/env python3
# flags: slow thin
"""The tail of uutils waits for inotify events, and follows a Kafka producer across a reload."""

import os
import pathlib
import subprocess

from clients import Kafka
from t import CASE_DIR, MNT, TOPICFS, Broker, append, make_topic, read, run, skip, topic, wait_until

UUTILS = os.environ["SOURCE"] + "/build/uutils/bin/coreutils"
NAMES = ("0", "all", "0.json", "all.json")

if not os.path.exists(UUTILS):
    skip("make test-slow builds uutils")


def start_tail(name):
    with open(f"{CASE_DIR}/tail-{name}", "wb") as out:
        return subprocess.Popen([UUTILS, "tail", "-f", topic("t/" + name)], stdout=out, stderr=out)


def wait_for_tails():
    for name in NAMES:
        out, wanted = pathlib.Path(f"{CASE_DIR}/tail-{name}"), read("t/" + name)
        wait_until(lambda out=out, wanted=wanted: out.read_bytes() == wanted, what=name)


with Broker(), Kafka(direct=True) as kafka:
    make_topic("t")
    append("t/0", b"old\n")
    tails = [start_tail(name) for name in NAMES]
    wait_for_tails()
    for reloads in False, False, True, False:
        if reloads:
            run(TOPICFS, "reload", MNT, cwd="/")
        kafka.kcat("-P", "-t", "t", stdin=b"new\n")
        wait_for_tails()
    for tail in tails:
        tail.kill()
        tail.wait()
