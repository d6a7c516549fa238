#!/usr/bin/env python3
# flags: timeout=120
"""A write that a kill interrupts takes effect once, although it was delayed, or the state that its
replay depends on has changed. An append also succeeds."""
import glob
import shutil

from gated import LINES, GatedBroker, held_writer, stopped_disk, write_lines
from t import *

STATE = "__transaction_state-0"
WRITES = "write,writev,pwrite64,pwritev,pwritev2"


@contextlib.contextmanager
def killed_in(calls, *options):
    """Kills the broker at its next such system call, and waits for that at the end."""
    with subprocess.Popen(["strace", "-o", "/dev/null", "-p", str(broker.pid), "-e",
                           f"trace={calls}", "-e", f"inject={calls}:signal=KILL", *options],
                          stderr=subprocess.PIPE) as killer:
        assert b"attached" in killer.stderr.readline()
        yield
        killer.wait(30)


def state_len():
    return sum(map(os.path.getsize, glob.glob(f"{glob.escape(DATA)}/{STATE}/*.data")))


@contextlib.contextmanager
def pending_commit(name):
    """The commit's decision is written, but not synced until the block ends."""
    make_topic(name, 2)
    append(f"{name}/0", b"first\n")
    os.mkdir(f"{MNT}/transactions/{name}")
    with opened(f"{MNT}/transactions/{name}/control", os.O_RDWR) as control, \
            contextlib.ExitStack() as children:
        os.write(control, b"begin")
        for partition in 0, 1:
            append(f"../transactions/{name}/topics/{name}/{partition}", b"committed\n")
        before = state_len()
        with stopped_disk(f"{DATA}/{STATE}"):
            commit = children.enter_context(Child(os.write, control, b"commit"))
            wait_until(lambda: state_len() > before, what="the decision")
            yield
        assert_eq(len(b"commit"), commit.result(30))


def recovery_appends_to_the_same_partition():
    with pending_commit("t"), killed_in(WRITES, "-P", f"{DATA}/t-0/{0:020}.data"):
        writer = Child(append, "t/0", b"mine\n")
    writer.result(30)
    assert_eq(b"first\ncommitted\nmine\n", read("t/0"))


def a_delayed_write_is_stored_once():
    """The kill comes between the append and its response."""
    make_topic("slow")
    read("slow/status")
    with contextlib.ExitStack() as killer, \
            held_writer(MNT, f"{DATA}/slow-0", write_lines, topic("slow/0")):
        killer.enter_context(killed_in("writev"))
    assert read("slow/0") == b"".join(LINES)


def a_replayed_reject_is_not_refused():
    """The kill comes between the commit and its response, so the replay finds no such record to
    reject. ESTALE would claim that the write had no effect."""
    make_topic("jobs")
    append("jobs/0", b"bad\n")
    make_group("g")
    with opened(group("g/reject"), os.O_WRONLY) as fd:
        with killed_in("writev"):
            assert_errno("EHOSTUNREACH", os.write, fd, b"jobs 0 0\n")
        assert_errno("ESTALE", os.write, fd, b"jobs 0 0\n")
    assert_eq(b"bad\n", read("g.dlq/0"))


def a_write_has_filled_the_disk():
    make_topic("full")
    line = b'{"value":"%s"}\n' % (b"x" * 900000)
    with opened(topic("full/0.json"), os.O_WRONLY | os.O_APPEND) as fd:
        space = os.statvfs(DATA)
        with open(f"{DATA}/filler", "wb") as f:
            f.write(bytes(space.f_bavail * space.f_frsize - (8 << 20) - 500000))
        with killed_in("writev"):
            assert_eq(len(line), os.write(fd, line))
        assert_errno("ENOSPC", os.write, fd, line)
    assert_eq(1, len(records("full/0.json")))


if os.geteuid():
    skip("strace cannot be attached here")
allow_log("killed by signal 9|ENOSPC")
# Without a journal, a commit waits for a sync of the decision's own files.
NO_JOURNAL = {"TOPICFS_REFUSE": "io_uring,o_direct"}
with GatedBroker(env=NO_JOURNAL) as broker:
    recovery_appends_to_the_same_partition()
    a_delayed_write_is_stored_once()
    a_replayed_reject_is_not_refused()
shutil.rmtree(DATA)
os.mkdir(DATA)
run("mount", "-t", "tmpfs", "-o", "size=16m", "none", DATA, cwd="/")
with Broker("--set", "disk.reserve.percent=0", "--set", f"disk.reserve.bytes={8 << 20}",
            env=NO_JOURNAL) as broker:
    a_write_has_filled_the_disk()
run("umount", DATA, cwd="/")
