#!/usr/bin/env python3
# flags: timeout=120
# The trash pauses retention, expires its entries, evicts them early with a report, uses up no
# quota, and follows the permissions of the original name.
import os

from t import (CASE_DIR, Broker, Child, append, assert_eq, assert_errno,
               assert_errors_line, make_topic, read, skip, topic, wait_until)
from trash import KEEPS, contents, control, delete, entries

ANNA, BOB = 1001, 1002
OWNER_CNT_MAX = 300


def as_user(uid: int, call, *args):
    def switch():
        os.setgid(uid)
        os.setuid(uid)
        return call(*args)
    return Child(switch).result(120)


def permissions_and_quotas_apply() -> None:
    append("../cluster/users", f"anna uid={ANNA}\nbob uid={BOB}\n".encode())
    append("../cluster/quotas", b"user=anna partitions=1\n")
    as_user(ANNA, make_topic, "pay")
    append("pay/0", b"salary\n")
    append("../cluster/acls", b"deny User:bob read topic pay\nallow User:bob delete topic pay\n"
                              b"deny User:anna create topic forbidden\n")
    entry = delete("pay")
    name = os.path.basename(entry)
    as_user(BOB, assert_errno, "EACCES", contents, entry + "/0")
    as_user(BOB, assert_errno, "EACCES", control, f"restore {name} leak")
    as_user(ANNA, assert_errno, "EACCES", os.rename, entry, topic("forbidden"))
    as_user(1003, assert_errno, "EACCES", control, "purge " + name)
    as_user(1003, control, "purge all")
    as_user(ANNA, make_topic, "other")
    as_user(ANNA, assert_errno, "EDQUOT", os.rename, entry, topic("pay"))
    delete("other")
    as_user(BOB, control, "restore " + name)
    assert_eq(b"salary\n", read("pay/0"))
    wait_until(lambda: b'"topic.restore"' in read("__topicfs_audit/0"), 30)


def fill_the_trash() -> None:
    for _ in range(OWNER_CNT_MAX + 2):
        make_topic("again")
        os.rmdir(topic("again"))


def one_user_does_not_push_out_another() -> None:
    as_user(BOB, fill_the_trash)
    wait_until(lambda: len(entries()) == OWNER_CNT_MAX + 1, 30, "two evictions")
    assert entries()[0].startswith("other@")
    wait_until(lambda: b"topicfs_trash_evictions_total 2\n" in read("../metrics"))
    assert_errors_line("purged early, because it is empty, and its owner has too many entries")
    control("purge all")
    assert_eq([], entries())


def retention_pauses() -> None:
    for name in ("paused", "witness"):
        # The record must not expire while the deletion waits for the disk.
        make_topic(name, 1, "retention.ms=3000")
        append(name + "/0", b"old\n")
        if name == "paused":
            entry = delete(name)
    wait_until(lambda: b"start=1 " in read("witness/status"), 30, "retention has run")
    assert_eq(b"old\n", contents(entry + "/0"))
    os.rename(entry, topic("paused"))
    append("witness/0", b"newer\n")
    wait_until(lambda: b"start=2 " in read("witness/status"), 30, "retention has run again")
    assert_eq(b"old\n", read("paused/0"))
    delete("paused")


if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
with Broker(*KEEPS, "--set", "log.retention.check.interval.ms=50",
            "--set", f"trash.max.partitions={OWNER_CNT_MAX}"):
    permissions_and_quotas_apply()
    one_user_does_not_push_out_another()
    retention_pauses()
with Broker(*KEEPS, "--set", "trash.retention.ms=200"):
    os.rmdir(topic("witness"))
    wait_until(lambda: not entries(), 30, "the expiry")
    assert b"purged early" not in read("../errors")
with Broker(*KEEPS, "--set", "trash.retention.ms=0"):
    os.rmdir(topic("pay"))
    assert_eq([], entries())
