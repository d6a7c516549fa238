"""Helpers for the broker of tests/mount/gated.c, whose disk a case can stop for one partition."""
import contextlib
import glob
import os
import pathlib

from openmetrics import read_metrics
from t import LOG, Broker, Child, assert_eq, wait_until

GATED = os.environ["BUILD"] + "/tests/mount/gated"
LINES = [b"%06d" % i * 10000 + b"\n" for i in range(400)]


class GatedBroker(Broker):
    binary = GATED


@contextlib.contextmanager
def stopped_disk(directory):
    gate = pathlib.Path(directory, "gate")
    wait_until(gate.parent.exists)
    gate.touch()
    try:
        yield
    finally:
        gate.unlink(missing_ok=True)


def assert_loop_is_free(log=LOG):
    with open(log, encoding="utf-8") as f:
        assert_eq([], [line for line in f if "test: the loop" in line])


def write_lines(path):
    with open(path, "ab", buffering=0) as f:
        for line in LINES:
            assert_eq(len(line), f.write(line))


@contextlib.contextmanager
def held_writer(mount, directory, write, *args):
    """Runs a writer of LINES until the broker at `mount` delays it. It finishes after the block."""
    def waits():
        return read_metrics(mount)[0]["topicfs_disk_backlog_waits_total"]

    before = waits()
    with contextlib.ExitStack() as stack:
        with stopped_disk(directory):
            writer = stack.enter_context(Child(write, *args))
            wait_until(lambda: waits() > before, 30, "the writer is delayed")
            yield
            assert sum(map(os.path.getsize, glob.glob(directory + "/*.data"))) < 4 << 20
        writer.result(60)
