#!/usr/bin/env python3
"""Rules 8 and 9: restore, write, and restore again; verify; copies, take-overs and old copies."""
import glob
import json
import os
import shutil

from t import *

STORE = f"{CASE_DIR}/store"
URL = f"file://{STORE}"
TIERED = ("remote.storage.enable=true", "remote.upload.interval.ms=20", "segment.bytes=1024")
OPTIONS = ("--set", f"remote.storage.url={URL}", "--set", "remote.snapshot.interval.ms=20")
FORGETFUL = (*OPTIONS, "--set", "remote.snapshot.retention.ms=0", "--set", "trash.retention.ms=0",
             "--set", "log.retention.check.interval.ms=20")
NO_CLAIM = "00*"
SCHEMA = b'{"type":"object"}'


def lines(first, cnt):
    return b"".join(b"record %093d\n" % i for i in range(first, first + cnt))


def in_store(pattern):
    return sorted(glob.glob(f"{glob.escape(STORE)}/{pattern}"))


def tool(*argv, status=0):
    """Returns both output streams."""
    return run("sh", "-c", '"$@" 2>&1', "sh", TOPICFS, *argv, status=status, cwd="/").decode()


def await_snapshot():
    """Waits for a snapshot that has everything that happened before the call."""
    # The first snapshot may have read the offsets before the call.
    for _ in range(2):
        marker = os.urandom(8).hex()
        make_group(marker)
        wait_until(lambda name=marker: any(name.encode() in content(path) for path in
                                           in_store("snapshots/*/*.snapshot")), what="a snapshot")


def content(path):
    try:
        with open(path, "rb") as file:
            return file.read()
    except FileNotFoundError:
        return b""


def newest():
    """Selects the cluster that has written the newest snapshot."""
    labels = tool("restore", "--from", URL, "--list").split()
    return "--snapshot", max(labels, key=lambda label: label[33:])[:32]


def await_records(cnt):
    await_snapshot()
    wait_until(lambda: f" {cnt} records in ".encode() in
               run(TOPICFS, "verify", URL, *newest(), status=None)[1], what="the uploads")


def restore(*options):
    shutil.rmtree(DATA)
    return tool("restore", "--from", URL, "--data", DATA, *newest(), *options)


def fill():
    make_topic("orders", 2, *TIERED, "local.retention.bytes=0")
    os.chown(topic("orders"), 1234, 5678)
    os.chmod(topic("orders"), 0o750)
    make_topic("keys", 1, *TIERED, "cleanup.policy=compact")
    make_topic("plain")
    os.mkdir(f"{MNT}/schemas/order")
    with open(f"{MNT}/schemas/order/1", "wb") as file:
        file.write(SCHEMA)
    append("plain/0", lines(0, 3))
    append("keys/0.json", b'{"key":"a","value":"1"}\n{"key":"a","value":null}\n')
    for i in range(0, 40, 10):
        append("orders/0", lines(i, 10))
    append("orders/1", lines(0, 5))
    make_group("billing")
    put("billing/commit", "orders 0 30\norders 1 5\nplain 0 2\n")
    await_records(47)
    # The store never gets these records.
    configure("orders", "remote.upload.interval.ms=3600000", "local.retention.bytes=-1")
    append("orders/1", lines(5, 5))
    put("billing/commit", "orders 1 8\n")
    append("../cluster/control", b"delete-records orders 0 7\n")
    await_snapshot()
    return read("orders/config"), schemas()


def schemas():
    return {path: content(path) for path in glob.glob(f"{glob.escape(MNT)}/schemas/order/*")}


def check_restored(before):
    assert_eq((30, 5, 0), (committed("billing", "orders"), committed("billing", "orders", 1),
                           committed("billing", "plain")))
    assert b" start=7 end=40 " in read("orders/status"), read("orders/status")
    assert_eq(before, (read("orders/config"), schemas()))
    assert any(SCHEMA in text for text in before[1].values())
    status = os.stat(topic("orders"))
    assert_eq((1234, 5678, 0o750), (status.st_uid, status.st_gid, status.st_mode & 0o777))
    assert_eq((lines(7, 33), lines(0, 5), b""),
              (read("orders/0@7..40"), read("orders/1"), read("plain/0")))
    assert_eq(None, json.loads(read("keys/0@0..2.json").splitlines()[-1])["value"])
    assert_eq(30, committed("billing", "orders"))


def rejects_bad_input():
    assert "is not empty" in tool("restore", "--from", URL, "--data", DATA, status=1)
    new = f"{CASE_DIR}/new"
    os.mkdir(f"{CASE_DIR}/empty")
    assert "has no snapshot" in tool("restore", "--from", f"file://{CASE_DIR}/empty", "--data", new,
                                     status=1)
    assert "cannot list" in tool("verify", f"file://{CASE_DIR}/missing", status=2)
    assert "s3://" in tool("verify", "ftp://host/x", status=2)
    assert "Add --yes" in tool("restore", "--from", URL, "--data", new, "--take-over", status=1)
    assert not os.path.exists(new)


def names_damaged_objects():
    first = in_store("*/topics/orders/*/1/*.data.zst")[0]
    second = in_store("*/topics/keys/*/0/*.data.zst")[0]
    good = content(first)
    with open(first, "r+b") as file:
        file.seek(len(good) // 2)
        file.write(bytes([good[len(good) // 2] ^ 1]))
    os.rename(second, f"{CASE_DIR}/away")
    said = tool("verify", URL, status=1)
    assert f"{os.path.basename(first)}: the object is corrupt" in said, said
    assert f"{os.path.basename(second)}: the object is missing" in said, said
    half = f"{CASE_DIR}/half"
    tool("restore", "--from", URL, "--data", half, "--copy", status=1)
    assert "meta.properties" in tool("broker", "--data", half, status=1)
    os.rename(DATA, f"{CASE_DIR}/kept")
    assert "keys-0: the records before offset 2 are dropped" in tool(
        "restore", "--from", URL, "--data", DATA, "--copy", "--drop-damaged")
    expect_log("lacks records that were uploaded")
    with Broker():
        append("orders/1", b"new\n")
        assert_eq(b"new\n", read("orders/1@5..6"))
        assert b" start=5 end=6 " in read("orders/status")
    shutil.rmtree(DATA)
    os.rename(f"{CASE_DIR}/kept", DATA)
    os.rename(f"{CASE_DIR}/away", second)
    with open(first, "wb") as file:
        file.write(good)


def an_old_copy_is_suspended():
    shutil.copytree(DATA, f"{CASE_DIR}/old", ignore=shutil.ignore_patterns("socket"))
    with Broker(*OPTIONS):
        append("orders/0", lines(50, 10))
        await_records(67)
    shutil.rmtree(DATA)
    os.rename(f"{CASE_DIR}/old", DATA)
    objects = in_store("*/*/*") + in_store("*/topics/*/*/*/*")
    expect_log("uploads and deletions are suspended")
    with Broker(*FORGETFUL):
        append("orders/0", b"diverged\n")
        wait_until(lambda: errors_lines("has a newer snapshot"), what="the error")
    assert_eq(objects, in_store("*/*/*") + in_store("*/topics/*/*/*/*"))
    assert "--from URL" in tool("rescue", DATA, "--yes", status=1)
    assert "newer than" in tool("rescue", DATA, "--yes", "--from", URL)
    expect_log("lacks records that were uploaded")
    with Broker(*OPTIONS):
        assert_eq(lines(7, 53), read("orders/0@7..60"))
        await_snapshot()


def two_histories_need_a_choice():
    """A copy takes the last snapshot, after the original has continued."""
    original_id = tool("verify", URL).split("snapshot: ")[1][:32]
    tool("restore", "--from", URL, "--data", f"{CASE_DIR}/copy")
    with Broker(*OPTIONS):
        await_snapshot()
    before = set(in_store("snapshots/*"))
    shutil.rmtree(DATA)
    os.rename(f"{CASE_DIR}/copy", DATA)
    with Broker(*OPTIONS):
        await_snapshot()
    copy_id = os.path.basename((set(in_store("snapshots/*")) - before).pop())
    said = tool("restore", "--from", URL, "--data", f"{CASE_DIR}/new", status=1)
    assert "--snapshot ID" in said and original_id in said and copy_id in said, said
    said = restore("--snapshot", copy_id, "--take-over", "--yes")
    assert f"only borrows from {original_id}" in said, said
    with Broker(*FORGETFUL):
        os.rmdir(topic("keys"))
        wait_until(lambda: not in_store(f"snapshots/{copy_id}/{NO_CLAIM}"), what="the take-over")
        await_snapshot()
    tool("verify", URL, "--snapshot", original_id)


os.mkdir(STORE)
with Broker(*OPTIONS, "--set", "remote.shutdown.timeout.ms=0"):
    original = fill()
rejects_bad_input()
names_damaged_objects()

assert "plain: has no records" in restore()
borrowed = in_store("*/topics/*/*/*/*")
with Broker(*FORGETFUL):
    check_restored(original)
    configure("orders", "remote.upload.interval.ms=20")
    append("orders/0", lines(40, 10))
    await_records(57)
assert set(borrowed) <= set(in_store("*/topics/*/*/*/*"))

restore()
with Broker(*OPTIONS):
    assert_eq(lines(7, 43), read("orders/0@7..50"))
an_old_copy_is_suspended()

others = in_store("[0-9a-f]" * 32) + in_store("snapshots/*")
restore("--copy")
for path in others:
    shutil.rmtree(path)
with Broker(*OPTIONS):
    assert_eq(lines(7, 53), read("orders/0@7..60"))
    await_snapshot()
tool("verify", URL)

restore("--take-over", "--yes")
with Broker(*FORGETFUL):
    os.rmdir(topic("orders"))
    wait_until(lambda: not in_store("*/topics/orders/*/*/*") and
               len(in_store(f"snapshots/*/{NO_CLAIM}")) == 1,
               what="the objects that were taken over are deleted")
    # Without retention, a snapshot can expire between the listing and its download.
    wait_until(lambda: not run(TOPICFS, "verify", URL, status=None)[0], what="an intact backup")
two_histories_need_a_choice()
