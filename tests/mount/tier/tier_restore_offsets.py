#!/usr/bin/env python3
"""A restore moves groups back to the output that the backup has, and restores the trash."""
import shutil

from backups import *
from t import *
from trash import KEEPS, delete

CRASHES = (*OPTIONS, *KEEPS, "--set", "remote.shutdown.timeout.ms=0")


def snapshots():
    return sorted(glob.glob(f"{glob.escape(STORE)}/snapshots/*/*.snapshot"))


def await_snapshot():
    """The first snapshot may have read the offsets before the call."""
    def has(marker):
        with open(snapshots()[-1], "rb") as file:
            return marker.encode() in file.read()

    for _ in range(2):
        name = os.urandom(8).hex()
        make_group(name)
        wait_until(lambda marker=name: snapshots() and has(marker), 30, "a snapshot")


def restore():
    shutil.rmtree(DATA)
    return run(TOPICFS, "restore", "--from", f"file://{STORE}", "--data", DATA, cwd="/").decode()


os.mkdir(STORE)
with Broker(*CRASHES):
    for name in "in", "out", "twice":
        make_topic(name, 1, *TIERED)
        append(f"{name}/0", lines(0, 20))
        await_upload(name)
    delete("twice")
    make_topic("twice", 1, *TIERED)
    append("twice/0", b"new\n")
    for name in "billing", "idle", "rewound":
        make_group(name)
        put(f"{name}/commit", "in 0 10\n")
    wait_until(lambda: has_backup(61), 30, "the backup")
    await_snapshot()

    configure("out", "remote.upload.interval.ms=3600000")
    append("out/0", b"never uploaded\n")
    make_group("new")
    for name in "billing", "new":
        put(f"{name}/commit", "in 0 20\n")
    put("rewound/seek", "in 0 5\n")
    await_snapshot()

# Only the newest snapshot is left, and the backup lacks its output.
older = snapshots()[:-1]
for path in older:
    os.rename(path, path + ".away")
assert "in-0: group billing may be ahead of its output" in restore()
for path in older:
    os.rename(path + ".away", path)

said = restore()
assert_eq(["in-0: group billing moves back from offset 20 to 10",
           "in-0: group new moves back from offset 20 to 0"],
          sorted(line for line in said.splitlines() if "group" in line))
with Broker(*CRASHES):
    assert_eq([10, 10, 5, 0], [committed(g, "in") for g in ("billing", "idle", "rewound", "new")])
    run("mv", *glob.glob(f"{glob.escape(MNT)}/trash/topics/twice@*"), topic("first"))
    assert_eq((lines(0, 20), b"new\n"), (read("first/0@0..20"), read("twice/0@0..1")))
    append("first/0", b"more\n")
    await_upload("first")
