#!/usr/bin/env python3
# `topicfs backup` exits with 0 only if a restore would return every record, and names what is
# missing otherwise. Topics inherit remote.storage.enable, and can still become compacted.
import shutil

from backups import *
from clients import Kafka, short
from health import await_clear, await_problem
from kafka_wire import Connection
from t import *
from web import Web

# Only the command uploads.
LAZY = ("--set", "remote.snapshot.interval.ms=1h", "--set", "log.retention.check.interval.ms=20",
        "--set", "request.timeout.ms=2000")


def control(line: str) -> None:
    append("../cluster/control", line.encode() + b"\n")


def back_up(status: int, *regexes: str) -> None:
    done = subprocess.run([TOPICFS, "backup", MNT], stdout=subprocess.PIPE, text=True,
                          stderr=subprocess.STDOUT, timeout=50, check=False)
    assert done.returncode == status and all(re.search(r, done.stdout) for r in regexes), done


def alter_configs(name: str) -> int:
    """Replaces all settings with none, and returns the error code."""
    with Kafka() as kafka:
        body = b"\0\0\0\1\2" + short(name.encode()) + bytes(5)
        response = Connection(kafka.port).ask(33, 0, body)
    return int.from_bytes(response[8:10])


def untiered_topics_are_named(broker: Broker) -> None:
    back_up(1, "set remote.storage.enable=true")
    make_topic("payroll", 2)
    make_topic("saved", 1, "remote.storage.enable=true")
    make_topic("scratch", 1, "remote.storage.enable=false")
    for name in "payroll/1", "saved/0", "scratch/0":
        append(name, lines(0, 10))
    back_up(1, "payroll: does not use tiered storage", "scratch: has opted out",
            r"incomplete.*\n\Z")
    checked = run(TOPICFS, "verify", f"file://{STORE}").decode()
    assert re.search("payroll: its records are not in the store.*scratch: .* opted out.* 10 "
                     "records", checked, re.S), checked
    with Web() as web:
        state = web.get("cluster/backup").json
    assert_eq([{"topic": "payroll", "missing": "not-tiered"}], state["missing"])
    assert_eq(["not-tiered", "tiered", "opted-out"], [t["state"] for t in state["topics"]])
    assert state["backup"]["snapshot_ms"] and state["backup"]["result"] == "records-missing"
    broker.restart()
    assert "the topics that do not use tiered storage: payroll" in text_of(LOG)
    assert "the backup is complete" not in text_of(LOG)


def topics_inherit_the_default() -> None:
    control("set log.cleanup.policy=compact")
    assert_errno("EINVAL", control, "set remote.storage.enable=true")
    assert_errors_line("first set cleanup.policy on payroll")
    configure("payroll", "cleanup.policy=delete")
    control("set remote.storage.enable=true")
    os.mkdir(topic("table"))
    control("set log.cleanup.policy=")
    assert b"cleanup.policy=compact" in read("table/config")
    control("audit start")
    make_topic("new")
    append("new/0", lines(0, 5))
    assert b"topic=new state=tiered pending_bytes=505\n" in read("../cluster/backup")
    back_up(0, "the backup is complete: 4 topics")
    assert has_backup(25)
    assert_eq(0, alter_configs("new"))
    assert b"remote.storage.enable=true" in read("new/config")
    assert alter_configs("saved")


def only_evicted_records_prevent_compaction(broker: Broker) -> None:
    make_topic("evicted", 1, "segment.bytes=1024", "local.retention.bytes=1")
    for first in range(0, 40, 10):
        append("evicted/0", lines(first, 10))
    wait_until(lambda: local_start(DATA, "evicted") > 0, 30, "the eviction")
    broker.restart()
    for setting in "cleanup.policy=compact", "key.index=true":
        assert_errno("EINVAL", configure, "evicted", setting)
        configure("new", setting)


def missing_objects_are_noticed() -> None:
    remove(ranges("saved", 0))
    back_up(0)
    assert has_backup(65)
    remove(ranges("evicted", 0))
    back_up(1, "evicted-0: the object store has lost records")
    os.rename(STORE, STORE + ".away")
    back_up(1, "the object store is unavailable")
    os.rename(STORE + ".away", STORE)


def a_missing_url_is_reported() -> None:
    """As after a replaced disk, if the operator forgets broker.conf."""
    with Broker():
        await_problem("store-unavailable", text="lacks the setting remote.storage.url")


def restore_names_topics_that_stopped_uploading() -> None:
    with Broker(*URL_OPTION):
        control("create table remote.storage.enable=true")
        append("table/0", lines(0, 1))
        back_up(0)
        configure("table", "remote.storage.enable=false")
        back_up(0, "table: has opted out")
    said = run(TOPICFS, "restore", "--from", f"file://{STORE}", "--data", "restored",
               cwd=CASE_DIR)
    assert b"table: may lack its newer records" in said, said


def the_file_sets_the_default() -> None:
    static = ("--set", "remote.storage.enable=true")
    with Broker(*static):
        await_problem("setting-ignored", text="requires the broker setting remote.storage.url")
    with Broker(*URL_OPTION, *static):
        await_clear("setting-ignored")
        wait_until(lambda: b"default=true" in read("../cluster/backup"))
        back_up(0, "0 topics")
    with Broker(*URL_OPTION):
        assert b"default=true" in read("../cluster/backup")
        control("set remote.storage.enable=false")
    with Broker(*URL_OPTION, *static):
        assert b"default=false" in read("../cluster/backup")


os.mkdir(STORE)
with Broker(*URL_OPTION, *LAZY) as running:
    untiered_topics_are_named(running)
    topics_inherit_the_default()
    only_evicted_records_prevent_compaction(running)
    missing_objects_are_noticed()
a_missing_url_is_reported()
shutil.rmtree(DATA)
shutil.rmtree(STORE)
os.mkdir(STORE)
the_file_sets_the_default()
restore_names_topics_that_stopped_uploading()
