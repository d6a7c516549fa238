#!/usr/bin/env python3
# A broker deletes a partition directory only if the metadata records the deletion. It reports any
# other unknown directory and keeps it, under another name if a new partition needs the name.
import glob
import os
import shutil

from t import (
    CASE_DIR,
    DATA,
    MNT,
    Broker,
    append,
    assert_eq,
    errors_lines,
    expect_log,
    make_topic,
    read,
    stored,
    topic,
    wait_until,
)


def assert_reported(*names: str) -> None:
    wait_until(lambda: len(errors_lines("belongs to no partition")) == len(names))
    assert all(errors_lines(name + ".*belongs to no partition") for name in names)
    with open(MNT + "/metrics", encoding="utf-8") as metrics:
        assert f"\ntopicfs_unknown_directories {len(names)}\n" in metrics.read()


def assert_replaced(name: str, partition: int, stray: str) -> None:
    """The partition works, and the files that had its name are in the directory `stray`."""
    append(f"{name}/{partition}", b"new\n")
    assert_eq(b"new\n", read(f"{name}/{partition}"))
    (path,) = glob.glob(f"{DATA}/{name}-{partition}.{stray}/*.data")
    with open(path, "rb") as f:
        assert_eq(b"precious\n", f.read())


def make_notes(name: str) -> None:
    os.mkdir(f"{DATA}/{name}")
    with open(f"{DATA}/{name}/notes.data", "wb") as f:
        f.write(b"precious\n")


def copies_outlive_their_topic() -> None:
    with Broker() as broker:
        make_topic("t")
        append("t/0", b"precious\n")
        broker.stop()
        for name in ("saved-0", "t-1", "t-7"):
            shutil.copytree(DATA + "/t-0", f"{DATA}/{name}")
        make_notes("notes-1")
        broker.start()
        append("t/config", b"num.partitions=2\n")
        os.rmdir(topic("t"))
        broker.restart()
        # A listing of the new partition may have renamed t-1.
        assert_reported("saved-0", "t-1", "t-7", "notes-1")
        assert_eq([b"precious\n"] * 2, [stored("saved"), stored("t", 7)])
        make_topic("saved")
        assert_replaced("saved", 0, "*-0.stray")
    shutil.rmtree(DATA)


def new_partitions_get_their_names() -> None:
    with Broker() as broker:
        make_topic("t")
        append("t/0", b"precious\n")
        broker.stop()
        for name in ("copy-0", "t-1", "backup"):
            shutil.copytree(DATA + "/t-0", f"{DATA}/{name}")
        make_notes("later-0")
        broker.start()
        for name in ("copy", "later"):
            make_topic(name)
        append("t/config", b"num.partitions=2\n")
        assert_replaced("copy", 0, "????????-0.stray")
        assert_replaced("t", 1, "????????-0.stray")
        assert_replaced("later", 0, "00000000-0.stray")
        # The same again, with directories that appear while the broker runs.
        for name in ("copy", "later"):
            os.rmdir(topic(name))
        append("../cluster/control", b"purge all\n")
        os.rename(DATA + "/backup", DATA + "/copy-0")
        make_notes("later-0")
        for name in ("copy", "later"):
            make_topic(name)
            assert_replaced(name, 0, "????????-0.2.stray")
        assert_eq(b"precious\n", read("t/0"))
    shutil.rmtree(DATA)


expect_log("belongs to no partition")
copies_outlive_their_topic()
new_partitions_get_their_names()
with Broker():
    make_topic("foreign")
    append("foreign/0", b"precious\n")
os.rename(DATA, CASE_DIR + "/other")

with Broker() as broker:
    for name in ("deleted", "live"):
        make_topic(name)
        append(name + "/0", b"precious\n")
    broker.stop()
    shutil.copytree(DATA + "/deleted-0", CASE_DIR + "/deleted-0")
    broker.start()
    os.rmdir(topic("deleted"))
    append("../cluster/control", b"purge all\n")
    wait_until(lambda: not glob.glob("deleted*", root_dir=DATA))
    broker.stop()
    # As if a crash had undone the removal.
    os.rename(CASE_DIR + "/deleted-0", DATA + "/deleted-0")
    os.rename(CASE_DIR + "/other/foreign-0", DATA + "/foreign-0")
    shutil.copytree(DATA + "/live-0", DATA + "/live-7")
    shutil.copytree(DATA + "/live-0", DATA + "/copy-0")
    for _ in range(2):
        broker.start()
        assert_eq([b"precious\n"] * 3, [stored("foreign"), stored("live", 7), stored("copy")])
        assert_reported("foreign-0", "live-7", "copy-0")
        wait_until(lambda: not glob.glob("deleted*", root_dir=DATA))
        broker.stop()

    broker.start()
    make_topic("foreign")
    append("foreign/0", b"new\n")
    assert_eq(b"new\n", read("foreign/0"))
    os.rmdir(topic("foreign"))
    broker.restart()
    assert_reported(r"foreign-0\..*\.stray", "live-7", "copy-0")
    (kept,) = glob.glob("foreign-0.*.stray/*.data", root_dir=DATA)
    with open(f"{DATA}/{kept}", "rb") as f:
        assert_eq(b"precious\n", f.read())
