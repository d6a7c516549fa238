#!/usr/bin/env python3
"""A write that a kill interrupts is stored, even if recovery first appends a commit's records."""
import glob

from gated import GatedBroker, stopped_disk
from t import *

STATE = "__transaction_state-0"


def state_len():
    return sum(map(os.path.getsize, glob.glob(f"{glob.escape(DATA)}/{STATE}/*.data")))


if os.geteuid():
    skip("strace cannot be attached here")
allow_log("killed by signal 9")
# Without a journal, the commit waits for a sync of the intent's own files.
with GatedBroker(env={"TOPICFS_REFUSE": "io_uring,o_direct"}) as broker:
    for name in "t", "other":
        make_topic(name)
    append("t/0", b"first\n")
    os.mkdir(f"{MNT}/transactions/x")
    with opened(f"{MNT}/transactions/x/control", os.O_RDWR) as control, \
            contextlib.ExitStack() as children:
        os.write(control, b"begin")
        for name in "t", "other":
            append(f"../transactions/x/topics/{name}/0", b"committed\n")
        before = state_len()
        with stopped_disk(f"{DATA}/{STATE}"):
            commit = children.enter_context(Child(os.write, control, b"commit"))
            wait_until(lambda: state_len() > before, what="the intent")
            calls = "write,writev,pwrite64,pwritev,pwritev2"
            with subprocess.Popen(
                    ["strace", "-o", "/dev/null", "-p", str(broker.pid), "-e", f"trace={calls}",
                     "-P", f"{DATA}/t-0/{0:020}.data", "-e", f"inject={calls}:signal=KILL"],
                    stderr=subprocess.PIPE) as killer:
                assert b"attached" in killer.stderr.readline()
                writer = children.enter_context(Child(append, "t/0", b"mine\n"))
                killer.wait(30)
        writer.result(30)
        assert_eq(len(b"commit"), commit.result(30))
    assert_eq(b"first\ncommitted\nmine\n", read("t/0"))
