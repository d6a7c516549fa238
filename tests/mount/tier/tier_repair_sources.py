#!/usr/bin/env python3
# flags: slow timeout=180
"""A repair ends if the local log is corrupt or has gaps, and never brings a deleted key back."""
import shutil

from backups import *
from t import *

CLEANER = ("--set", "log.cleaner.backoff.ms=20")
COMPACTED = (*TIERED, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")


def begin():
    for path in STORE, DATA:
        shutil.rmtree(path, ignore_errors=True)
    os.mkdir(STORE)


def repair_store():
    append("../cluster/control", b"repair-store\n")
    wait_until(lambda: not metric("remote_repairs_pending"), 30, "the repair")


def keyed(key, value):
    return json.dumps({"key": key, "value": value}).encode() + b"\n"


def a_corrupt_local_batch_is_passed():
    """The second batch exists only in the store, and the fourth one nowhere."""
    begin()
    allow_log("corrupt|checksum|hash")
    with Broker(*OPTIONS):
        make_topic("t", 1, *TIERED[:2])
        for first in range(0, 50, 10):
            append("t/0", lines(first, 10))
            await_upload("t")
    for offset in 15, 35:
        corrupt(glob.glob(f"{glob.escape(DATA)}/t-0/*.data"), len(lines(0, offset)))
    remove(objects("t", ".manifest") + ranges("t", 30))
    with Broker(*OPTIONS):
        repair_store()
        assert_eq({b"30 to 39"}, set(re.findall(rb"offsets (\d+ to \d+),", read("../errors"))))
        append("t/0", lines(50, 10))
        configure("t", "local.retention.ms=1")
        wait_until(lambda: local_start(DATA, "t") == 60, 30, "eviction")
        assert_eq(lines(0, 30), read("t/0@0..30"))
        assert_eq(lines(40, 20), read("t/0@40..60"))


def a_range_ends_in_a_local_gap():
    begin()
    with Broker(*OPTIONS, *CLEANER):
        make_topic("t", 1, *COMPACTED, "segment.bytes=1000000")
        # The first record keeps the log from shrinking enough to be uploaded as a whole.
        for data in (keyed("a", os.urandom(5000).hex()) + keyed("b", "old"),
                     keyed("b", "old") + keyed("b", "new")):
            append("t/0.json", data)
            await_upload("t")
        configure("t", "segment.bytes=1024")
        append("t/0.json", keyed("c", "last"))
        wait_until(lambda: b"old" not in stored("t"), 30, "compaction")
        await_upload("t")
        configure("t", "cleanup.policy=delete")
        remove(ranges("t", 0))
        repair_store()
        assert_eq([], errors_lines("has lost"))
        configure("t", "local.retention.ms=1")
        wait_until(lambda: local_start(DATA, "t") == 5, 30, "eviction")
        assert_eq([0, 3, 4], [r["offset"] for r in records("t/0.json") if r["value"] != "old"])


def the_blocks_after_a_corrupt_header_are_found():
    begin()
    values = [os.urandom(500).hex().encode() + b"\n" for _ in range(3000)]
    with Broker(*OPTIONS):
        make_topic("t")
        for first in range(0, 3000, 100):
            append("t/0", b"".join(values[first:first + 100]))
        configure("t", *TIERED, "local.retention.ms=1")
        wait_until(lambda: local_start(DATA, "t") == 3000, 30, "eviction")
    corrupt(ranges("t", 0), 0)
    remove(objects("t", ".manifest"))
    with Broker(*OPTIONS):
        repair_store()
        end = int(re.search(rb"offsets 0 to (\d+),", read("../errors"))[1]) + 1
        assert end < 1500
        assert_eq(b"".join(values[end:]), read(f"t/0@{end}..3000"))
        assert_errno("EIO", read, "t/0@0..1")
        assert_errors_line(f"missing object: the offsets 0 to {end - 1} are lost")


def overwrite_other():
    append("t/0.json", keyed("other", os.urandom(600).hex()))
    await_upload("t")


def keys():
    return {record["key"] for record in records("t/0.json")}


def end_of(path):
    return int(os.path.basename(path).split("-")[1])


def a_deleted_key_stays_deleted(loses_manifest):
    """The first range still has the key. The whole log was uploaded again without its tombstone."""
    begin()
    allow_log("corrupt|missing|cannot recover")
    with Broker(*OPTIONS, *CLEANER):
        make_topic("t", 1, *COMPACTED, "delete.retention.ms=0")
        append("t/0.json", keyed("deleted", "value") + keyed("kept", "value"))
        await_upload("t")
        first = set(ranges("t", 0))
        append("t/0.json", keyed("deleted", None))
        wait_until(lambda: overwrite_other() or keys() == {"kept", "other"}, 30, "compaction")
        known = set(ranges("t", 0))
        wait_until(lambda: overwrite_other() or set(ranges("t", 0)) - known, 30,
                   "the upload of the whole log")
    end = max(map(end_of, ranges("t", 0)))
    remove([path for path in objects("t", ".data.zst") if path not in first and end_of(path) < end])
    shutil.rmtree(DATA)
    run(TOPICFS, "restore", "--from", f"file://{STORE}", "--data", DATA, cwd="/")
    if loses_manifest:
        remove(objects("t", ".manifest"))
    else:
        corrupt([path for path in ranges("t", 0) if end_of(path) == end])
    with Broker(*OPTIONS):
        repair_store()
        if loses_manifest:
            assert_eq({"kept", "other"}, keys())
        else:
            assert_errors_line("has lost the offsets 0 to ")


def a_rewritten_log_gets_its_objects_back():
    """It restores the cluster that the previous step has left."""
    shutil.rmtree(DATA)
    cluster_id = os.path.relpath(max(ranges("t", 0), key=os.path.getmtime), STORE).split("/")[0]
    run(TOPICFS, "restore", "--from", f"file://{STORE}", "--data", DATA, "--snapshot", cluster_id,
        cwd="/")
    remove(objects("t", ".manifest"))
    hidden = objects("t", ".data.zst")
    for path in hidden:
        os.rename(path, path + ".away")
    with Broker(*OPTIONS):
        repair_store()
        assert_errors_line("has lost the offsets 0 to ")
        for path in hidden:
            os.rename(path + ".away", path)
        repair_store()
        wait_until(lambda: stored("t"), 30, "the download")
        assert_eq({"kept", "other"}, keys())


a_corrupt_local_batch_is_passed()
a_range_ends_in_a_local_gap()
the_blocks_after_a_corrupt_header_are_found()
a_deleted_key_stays_deleted(False)
a_deleted_key_stays_deleted(True)
a_rewritten_log_gets_its_objects_back()
