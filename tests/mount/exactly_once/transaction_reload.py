#!/usr/bin/env python3
"""A reload completes large commits, including those that are not fully staged yet."""
from t import *

LINES = (b"x" * 999 + b"\n") * 500
WRITES = 5
IDS = [f"t{i}" for i in range(20)]


def begin(name):
    make_topic(name)
    os.mkdir(f"{MNT}/transactions/{name}")
    control = os.open(f"{MNT}/transactions/{name}/control", os.O_RDWR)
    os.write(control, b"begin")
    with opened(f"{MNT}/transactions/{name}/topics/{name}/0", os.O_WRONLY) as fd:
        for _ in range(WRITES):
            assert_eq(len(LINES), os.write(fd, LINES))
    return control


def is_open(name):
    with open(f"{MNT}/transactions/{name}/state", "rb") as f:
        return b'"state":"open"' in f.read()


with Broker():
    controls = [begin(name) for name in IDS]
    commits = [Child(os.write, control, b"commit") for control in controls]
    wait_until(lambda: not any(map(is_open, IDS)), 30, "all commits have started")
    run(TOPICFS, "reload", MNT, cwd="/", limit_s=60)
    for name, commit, control in zip(IDS, commits, controls):
        assert_eq(len(b"commit"), commit.result())
        assert_eq(WRITES * len(LINES), os.path.getsize(topic(f"{name}/0")))
        os.close(control)
