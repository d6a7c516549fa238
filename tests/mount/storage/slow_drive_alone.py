#!/usr/bin/env python3
# flags: slow waits timeout=600 repeat=slow-drives
"""On a slow drive, no restart or command makes the loop of a single broker wait for the syncs of
many partitions in series."""
from gated import GatedBroker, stopped_disk
from slow_drive import *

values = []


def write(value):
    write_all(MNT, "t", value)
    values.append(value)


def crash_with_unsynced_records():
    control(MNT, f"create u num.partitions={WIDTH}")
    assert_values(MNT, "u", [])
    # The first sync of each partition waits for its directory.
    with (opened(topic("u/all.json"), os.O_WRONLY | os.O_APPEND) as fd, replaced(LOG),
          stopped_disk(DATA)):
        os.write(fd, lines("unsynced"))
        os.kill(broker.pid, signal.SIGKILL)
    assert_values(MNT, "u", ["unsynced"])


def crash_and_stop():
    crash(broker.pid, LOG)
    broker.restart()


def kill():
    broker.kill()
    broker.start()


with GatedBroker(*OPTIONS, *SMALL_JOURNAL) as broker:
    with step("the first write"):
        control(MNT, f"create t num.partitions={WIDTH}")
        write("first")
    wait_until(lambda: os.path.getsize(f"{DATA}/journal"), LIMIT_S, "the journal exists")
    for name, restart in {"a reload": lambda: run(TOPICFS, "reload", MNT, cwd="/", limit_s=LIMIT_S),
                          "a crash with unsynced records": crash_with_unsynced_records,
                          "a stop after a crash": crash_and_stop,
                          "a crash with the supervisor": kill, "a stop": broker.restart}.items():
        write("journaled")
        with step(name):
            restart()
            assert_values(MNT, "t", values)
    with step("a transaction and a commit"):
        make_group("g")
        os.mkdir(f"{MNT}/transactions/x")
        with opened(f"{MNT}/transactions/x/control", os.O_RDWR) as fd:
            os.write(fd, b"begin\n")
            write_all(f"{MNT}/transactions/x", "t", "committed")
            os.write(fd, b"commit\n")
        put("g/commit", "".join(f"t {i} 1\n" for i in range(WIDTH)))
    with step("deleting and purging"):
        os.rmdir(topic("t"))
        control(MNT, "purge all")
        wait_until(lambda: not glob.glob(f"{DATA}/t-*"), LIMIT_S, "the partitions are deleted")
