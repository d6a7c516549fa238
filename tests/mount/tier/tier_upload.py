#!/usr/bin/env python3
"""One broker uploads, evicts, applies retention over both tiers, and deletes unused objects."""
import glob
import os
import shutil
import subprocess

from t import *

STORE = f"{CASE_DIR}/store"
TIERED = ("remote.storage.enable=true", "remote.upload.interval.ms=20", "segment.bytes=1024")


def lines(first, cnt):
    return b"".join(b"record %093d\n" % i for i in range(first, first + cnt))


def write(name, first, cnt):
    for i in range(first, first + cnt, 5):
        append(f"{name}/0", lines(i, 5))


def objects(name, suffix=""):
    return sorted(glob.glob(f"{glob.escape(STORE)}/*/topics/{name}/*/0/*{suffix}"))


def bounds(name):
    """The start of the first range in the store, and the end of the last one."""
    keys = [os.path.basename(path).split("-") for path in objects(name, ".data.zst")]
    return (int(keys[0][0]), max(int(key[1]) for key in keys)) if keys else None


def local_start(name):
    paths = glob.glob(f"{glob.escape(DATA)}/{name}-0/*.meta")
    return min((int(os.path.basename(path)[:20]) for path in paths), default=-1)


def evicts_only_uploaded_records():
    make_topic("orders", 1, *TIERED, "local.retention.bytes=0")
    write("orders", 0, 50)
    wait_until(lambda: local_start("orders") == 50, what="eviction")
    assert_eq((0, 50), bounds("orders"))
    assert_eq(lines(0, 50), read("orders/0"))
    wait_until(lambda: len(objects("orders", ".manifest")) == 1, what="old manifests are deleted")
    assert_errno("EINVAL", configure, "orders", "cleanup.policy=compact")
    assert_errors_line("only in the object store")


def turning_it_off_leaves_no_gap():
    configure("orders", "remote.storage.enable=false")
    write("orders", 50, 50)
    # Another topic shows that enough time has passed for an upload and an eviction.
    make_topic("clock", 1, *TIERED, "local.retention.bytes=0")
    write("clock", 0, 5)
    wait_until(lambda: local_start("clock") == 5, what="eviction")
    assert_eq(((0, 50), 50), (bounds("orders"), local_start("orders")))
    assert_eq(lines(0, 100), read("orders/0"))
    configure("orders", "remote.storage.enable=true")
    wait_until(lambda: local_start("orders") == 100, what="eviction")
    assert_eq(lines(0, 100), read("orders/0"))


def the_log_start_covers_both_tiers(broker):
    append("../cluster/control", b"delete-records orders 0 57\n")
    wait_until(lambda: bounds("orders")[0] == 50, what="the ranges below the start are deleted")
    broker.restart()
    assert_eq(lines(57, 43), read("orders/0@57..100"))
    assert b" start=57 " in read("orders/status")
    configure("orders", "retention.ms=1")
    wait_until(lambda: not objects("orders"), what="retention")
    assert b" start=100 " in read("orders/status")


def objects_that_are_put_back_are_recovered():
    place = os.path.dirname(objects("clock")[0])
    os.rename(place, f"{CASE_DIR}/away")
    write("clock", 5, 50)
    wait_until(lambda: errors_lines("has lost the offsets 0 to 4,"), what="the error")
    wait_until(lambda: local_start("clock") == 55, what="eviction")
    assert_eq(lines(5, 50), read("clock/0@5..55"))
    shutil.copytree(f"{CASE_DIR}/away", place, dirs_exist_ok=True, copy_function=shutil.copyfile)
    append("../cluster/control", b"repair-store\n")
    wait_until(lambda: errors_lines("recovered 5 from other objects"), what="the repair")
    assert_eq(lines(0, 55), read("clock/0"))


def a_compacted_topic_stays_local():
    make_topic("keys", 1, *TIERED, "cleanup.policy=compact", "local.retention.bytes=0",
               "segment.bytes=20000", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0",
               "min.compaction.lag.ms=3600000")
    append("keys/0.json", b'{"key":"gone","value":"old"}\n')
    append("keys/0.json", b'{"key":"kept","value":"first"}\n')
    append("keys/0.json", b'{"key":"gone","value":null}\n')

    wait_until(lambda: bounds("keys"), what="the first upload")
    for _ in range(30):
        append("keys/0.json", b'{"key":"busy","value":"%s"}\n' % os.urandom(4000).hex().encode())
    wait_until(lambda: b" upload_lag_bytes=0" in read("keys/status"), what="the uploads")
    configure("keys", "min.compaction.lag.ms=0")
    wait_until(lambda: bounds("keys")[1] == 33 and len(stored("keys")) < 40000, what="compaction")
    append("keys/0.json", b'{"key":"busy","value":"last"}\n')
    wait_until(lambda: bounds("keys") == (0, 34) and len(objects("keys", ".data.zst")) == 1,
               what="the compacted log replaces the ranges")
    assert_eq(0, local_start("keys"))


def a_lost_log_continues_from_the_store(broker):
    """The data directory has only its metadata left."""
    expect_log("checkpoint: missing or empty")
    ends = {name: int(read(f"{name}/status").split(b" end=")[1].split()[0])
            for name in ("clock", "keys")}
    wait_until(lambda: all(bounds(name)[1] == end for name, end in ends.items()), what="uploads")
    wait_until(lambda: len(objects("keys", ".manifest")) == 1, what="the last commit")
    broker.stop()
    for path in glob.glob(f"{glob.escape(DATA)}/*"):
        if os.path.basename(path) in ("clock-0", "keys-0"):
            shutil.rmtree(path)
        elif os.path.basename(path) in ("checkpoint", "journal", "clean-shutdown"):
            os.unlink(path)
    broker.start()
    append("clock/0", lines(55, 5))
    assert_eq(lines(0, 60), read("clock/0"))
    state = {record["key"]: record["value"] for record in records(f"keys/0@0..{ends['keys']}.json")}
    assert_eq(("first", None), (state["kept"], state.get("gone")))
    assert local_start("keys") == 0


def a_producer_resumes_after_eviction(broker):
    make_topic("shipped", 1, *TIERED, "local.retention.bytes=0")
    path = f"{topic('shipped')}/producers/one"
    with opened(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND) as fd:
        os.write(fd, lines(0, 20))
        wait_until(lambda: local_start("shipped") == 20, what="eviction")
        broker.kill()
        subprocess.run(["umount", "-l", MNT], check=True)
        os.dup2(os.open("/dev/null", os.O_RDONLY), fd)
    broker.start()
    assert_eq(len(lines(0, 20)), os.stat(path).st_size)
    assert_eq(lines(0, 20), read("shipped/0"))


def a_deleted_topic_leaves_no_object():
    os.rmdir(topic("clock"))
    append("../cluster/control", b"purge all\n")
    make_topic("clock", 1, *TIERED)
    wait_until(lambda: not objects("clock"), what="the objects are deleted")


with Broker():
    make_topic("plain")
    assert_errno("EINVAL", configure, "plain", "remote.storage.enable=true")
    assert_errors_line("requires the broker setting remote.storage.url")

os.mkdir(STORE)
with Broker("--set", f"remote.storage.url=file://{STORE}",
            "--set", "remote.snapshot.interval.ms=20", "--set", "remote.snapshot.retention.ms=0",
            "--set", "log.retention.check.interval.ms=20",
            "--set", "log.cleaner.backoff.ms=20") as running:
    evicts_only_uploaded_records()
    turning_it_off_leaves_no_gap()
    the_log_start_covers_both_tiers(running)
    objects_that_are_put_back_are_recovered()
    a_compacted_topic_stays_local()
    a_lost_log_continues_from_the_store(running)
    a_producer_resumes_after_eviction(running)
    a_deleted_topic_leaves_no_object()
