#!/usr/bin/env python3
# flags: slow timeout=120
"""One broker repairs its store: in the background, after the store was emptied, and from the
ranges of its ancestors. It also moves to another store."""
import shutil

from backups import *
from health import await_clear, await_problem
from t import *


def repair_store():
    append("../cluster/control", b"repair-store\n")
    wait_until(lambda: not metric("remote_repairs_pending"), 30, "the repair")


def upload(first, cnt):
    for i in range(first, first + cnt, 10):
        append("t/0", lines(i, 10))
        await_upload("t")


def the_background_check_repairs():
    with Broker(*OPTIONS, "--set", "remote.check.interval.ms=0"):
        assert_errno("EINVAL", repair_store)
        make_topic("t", 1, *TIERED)
        upload(0, 30)
    corrupt(ranges("t", 10))
    remove(ranges("t", 20))
    assert not has_backup(30)
    with Broker(*OPTIONS, "--set", "remote.check.interval.ms=10"):
        wait_until(lambda: has_backup(30), 30, "the repair")
        assert metric("remote_repairs_total") and metric("remote_checked_bytes_total")


def repair_as(uid):
    os.setgroups([])
    os.setgid(uid)
    os.setuid(uid)
    append("../cluster/control", b"repair-store\n")


def an_empty_store_needs_the_administrator():
    shutil.rmtree(STORE)
    os.mkdir(STORE)
    expect_log("is not this cluster's store")
    with Broker(*OPTIONS):
        append("t/0", lines(30, 10))
        wait_until(lambda: metric("remote_suspended"), what="the rejection")
        await_problem("uploads-suspended", "brokers/1", "is not this cluster's store")
        if os.getuid() == 0:
            assert_errno("EACCES", Child(repair_as, 1001).result)
        assert_eq([], glob.glob(f"{glob.escape(STORE)}/*"))
        repair_store()
        wait_until(lambda: has_backup(40), 30, "the backup")
        assert_eq(0, metric("remote_suspended"))
        await_clear("uploads-suspended")
        configure("t", "local.retention.ms=1")
        wait_until(lambda: local_start(DATA, "t") == 40, what="eviction")


def a_running_broker_notices_an_empty_store():
    with Broker(*OPTIONS, "--set", "remote.check.interval.ms=10"):
        repair_store()
        remove(glob.glob(f"{glob.escape(STORE)}/*/marker"))
        wait_until(lambda: metric("remote_suspended"), what="the rejection")
        repair_store()
        assert_eq(0, metric("remote_suspended"))


def a_copy_of_the_store_is_accepted():
    moved = f"{CASE_DIR}/moved"
    shutil.copytree(STORE, moved)
    shutil.rmtree(STORE)
    with Broker(*(word.replace(STORE, moved) for word in OPTIONS)):
        upload(40, 10)
        assert_eq(lines(0, 50), read("t/0"))
        assert_eq([], errors_lines())
    assert has_backup(50, moved)
    os.rename(moved, STORE)


def the_ranges_of_ancestors_are_recovered():
    for first in 50, 60:
        shutil.rmtree(DATA)
        run(TOPICFS, "restore", "--from", f"file://{STORE}", "--data", DATA, "--take-over", "--yes",
            cwd="/")
        with Broker(*OPTIONS):
            upload(first, 10)
    remove(objects("t", ".manifest"))
    with Broker(*OPTIONS):
        repair_store()
        assert_eq([], errors_lines("has lost"))
        assert_eq(lines(0, 70), read("t/0"))
    assert has_backup(70)


def a_compacted_log_is_uploaded_again():
    with Broker(*OPTIONS, "--set", "log.cleaner.backoff.ms=20"):
        make_topic("keys", 1, *TIERED, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
        for key in b"a", b"a", b"a", b"b":
            append("keys/0.json", b'{"key":"%s","value":"%s"}\n' % (key, key * 1100))
        await_upload("keys")
        wait_until(lambda: len(stored("keys")) < 3000, 30, "compaction")
        remove(objects("keys"))
        repair_store()
    assert has_backup(72)


def an_ancestors_later_records_are_not_used():
    os.rename(DATA, f"{DATA}.parent")
    run(TOPICFS, "restore", "--from", f"file://{STORE}", "--data", DATA, cwd="/")
    with Broker(*OPTIONS):
        upload(70, 10)
        wait_until(lambda: local_start(DATA, "t") == 80, what="eviction")
    remove(ranges("t", 70))
    os.rename(DATA, f"{DATA}.child")
    os.rename(f"{DATA}.parent", DATA)
    with Broker(*OPTIONS):
        upload(1000, 10)
    shutil.rmtree(DATA)
    os.rename(f"{DATA}.child", DATA)
    with Broker(*OPTIONS):
        repair_store()
        assert_errors_line("has lost the offsets 70 to 79,")


def only_the_corrupt_block_is_lost():
    values = [os.urandom(500).hex().encode() + b"\n" for _ in range(3000)]
    with Broker(*OPTIONS):
        make_topic("big")
        append("big/0", b"".join(values))
        configure("big", *TIERED, "local.retention.ms=1")
        wait_until(lambda: local_start(DATA, "big") == 3000, 30, "eviction")
    corrupt(ranges("big", 0), 700000)
    for loses_manifest in False, True:
        if loses_manifest:
            remove(objects("big", ".manifest"))
        with Broker(*OPTIONS):
            repair_store()
            (gap,) = set(re.findall(rb"big/0.*offsets (\d+) to (\d+),", read("../errors")))
            start, end = int(gap[0]), int(gap[1]) + 1
            assert 0 < start < end < 3000
            assert_eq(b"".join(values[:start]), read(f"big/0@0..{start}"))
            assert_eq(b"".join(values[end:]), read(f"big/0@{end}..3000"))


os.mkdir(STORE)
the_background_check_repairs()
an_empty_store_needs_the_administrator()
a_running_broker_notices_an_empty_store()
a_copy_of_the_store_is_accepted()
the_ranges_of_ancestors_are_recovered()
a_compacted_log_is_uploaded_again()
an_ancestors_later_records_are_not_used()
only_the_corrupt_block_is_lost()
