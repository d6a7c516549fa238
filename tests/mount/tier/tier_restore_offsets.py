#!/usr/bin/env python3
"""A restore moves groups and queues back to the backup's output, and restores the trash."""
import shutil

from backups import *
from queues import *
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


def finish(queue, *offsets):
    """Accepts these jobs and releases the others. Returns the offsets of all that it received."""
    with Worker(queue, "in", "holder=h records=100") as worker:
        jobs = worker.read()
        for job in jobs:
            ack(queue, "accept" if job["offset"] in offsets else "release", job)
    return [job["offset"] for job in jobs]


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
    for name in "jobs", "stuck":
        make_queue(name)
        finish(name, 0, 1, 5)
    wait_until(lambda: has_backup(61), 30, "the backup")
    await_snapshot()

    configure("out", "remote.upload.interval.ms=3600000")
    append("out/0", b"never uploaded\n")
    make_group("new")
    for name in "billing", "new":
        put(f"{name}/commit", "in 0 20\n")
    finish("jobs", 2, 3, 9)
    finish("stuck", 9)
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
           "in-0: group jobs moves back from offset 4 to 2",
           "in-0: group new moves back from offset 20 to 0"],
          sorted(line for line in said.splitlines() if "group" in line))
with Broker(*CRASHES):
    assert_eq([10, 10, 5, 0], [committed(g, "in") for g in ("billing", "idle", "rewound", "new")])
    for name in "jobs", "stuck":
        assert_eq([2, 3, 4, *range(6, 20)], finish(name), name)
    run("mv", *glob.glob(f"{glob.escape(MNT)}/trash/topics/twice@*"), topic("first"))
    assert_eq((lines(0, 20), b"new\n"), (read("first/0@0..20"), read("twice/0@0..1")))
    append("first/0", b"more\n")
    await_upload("first")
