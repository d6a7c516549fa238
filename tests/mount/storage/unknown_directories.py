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


expect_log("foreign-0.*belongs to no partition")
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
