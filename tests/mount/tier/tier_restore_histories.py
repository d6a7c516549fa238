#!/usr/bin/env python3
# flags: slow timeout=180
"""A take-over stops the old cluster, and rejects a swept snapshot. A restore test never becomes
the backup, and can be removed."""
import glob
import shlex
import shutil

from three import *

STORE = f"{CASE_DIR}/it's a store"
URL = f"file://{STORE}"
OPTIONS = ("--set", f"remote.storage.url={URL}", "--set", "remote.snapshot.interval.ms=20")
FORGETFUL = (*OPTIONS, "--set", "remote.snapshot.retention.ms=0",
             "--set", "log.retention.check.interval.ms=20")
TEXT = b"".join(b"%099d\n" % i for i in range(50))
CLAIM = f"{2 ** 62:020}"


def tool(*argv, status=0):
    return run("sh", "-c", '"$@" 2>&1', "sh", TOPICFS, *argv, status=status, cwd="/").decode()


def restore(name, *options, status=0):
    return tool("restore", "--from", URL, "--data", f"{CASE_DIR}/{name}", *options, status=status)


def remove(cluster_id, *options, status=0):
    return tool("restore", "--from", URL, "--remove", cluster_id, *options, status=status)


def new_id(said):
    return said.split("new cluster's ID is ")[1][:32]


def in_store(pattern):
    return set(glob.glob(f"{glob.escape(STORE)}/{pattern}"))


def await_records(cnt):
    wait_until(lambda: b" %d records in " % cnt in
               run(TOPICFS, "verify", URL, status=None, cwd="/")[1], what="the backup")


def switch(old_name, new_name):
    os.rename(DATA, f"{CASE_DIR}/{old_name}")
    os.rename(f"{CASE_DIR}/{new_name}", DATA)


def begin():
    """Leaves a backed-up cluster in DATA, and returns its ID."""
    for name in (STORE, DATA, "old", "new", "test"):
        shutil.rmtree(os.path.join(CASE_DIR, name), ignore_errors=True)
    os.mkdir(STORE)
    with Broker(*OPTIONS):
        make_topic("t", 1, "remote.storage.enable=true", "remote.upload.interval.ms=20")
        append("t/0", TEXT)
        await_records(50)
    return tool("verify", URL).split("snapshot: ")[1][:32]


def check_suspended():
    """The broker has every reason to delete objects."""
    objects = in_store("*/topics/*/*/*/*")
    expect_log("uploads and deletions are suspended")
    with Broker(*FORGETFUL):
        os.rmdir(topic("t"))
        wait_until(lambda: errors_lines("suspended"), what="the suspension")
        assert b"\ntopicfs_remote_suspended 1\n" in read("../metrics")
    assert_eq(objects, in_store("*/topics/*/*/*/*"))


def a_returning_predecessor_stops():
    begin()
    said = restore("new", "--take-over", "--yes", "--set", "remote.storage.endpoint=http://s3.test")
    assert_eq(["--data", f"{CASE_DIR}/new", *OPTIONS[:2], "--set",
               "remote.storage.endpoint=http://s3.test"], shlex.split(said.split(" with ")[-1]))
    check_suspended()
    switch("old", "new")
    with Broker(*OPTIONS):
        assert_eq(TEXT, read("t/0"))
    assert new_id(said) in tool("verify", URL)


def a_running_predecessor_stops():
    begin()
    expect_log("uploads and deletions are suspended")
    with Broker(*OPTIONS):
        restore("new", "--take-over", "--yes")
        os.rmdir(topic("t"))
        wait_until(lambda: errors_lines("suspended"), what="the suspension")


def any_broker_that_finds_the_claim_stops_the_others():
    """The controller does not list the snapshots again."""
    begin()
    shutil.rmtree(STORE)
    os.mkdir(STORE)
    with Cluster(*OPTIONS[:2], "--set", "remote.snapshot.interval.ms=3600000") as cluster:
        cluster[1].append("cluster/control", b"create t remote.storage.enable=true\n")
        await_records(0)
        restore("new", "--take-over", "--yes")
        controller = cluster[1].read("cluster/controller").split()[0]
        other = next(node for node in cluster if b"id=%d" % node.number != controller)
        other.kill()
        other.start()
        other.wait_ready()
        wait_until(lambda: all(b"\ntopicfs_remote_suspended 1\n" in node.read("metrics")
                               for node in cluster), 30, "the suspension")


def a_swept_snapshot_is_rejected():
    """A retention lock, or a listing that lags, can show such a snapshot."""
    begin()
    label = tool("restore", "--from", URL, "--list").split()[-1]
    shutil.copytree(STORE, f"{CASE_DIR}/old")
    manifests = in_store("*/topics/*/*/*/*.manifest")
    with Broker(*FORGETFUL):
        append("t/0", TEXT)
        wait_until(lambda: not manifests & in_store("*/topics/*/*/*/*"), what="the sweep")
    shutil.copytree(f"{CASE_DIR}/old", STORE, dirs_exist_ok=True)
    assert "may have deleted" in restore("new", "--snapshot", label, "--take-over", "--yes",
                                         status=1)
    assert not in_store(f"snapshots/*/{CLAIM}*")


def a_take_over_can_be_repeated_and_undone():
    old = begin()
    first = new_id(restore("test", "--take-over", "--yes"))
    second = new_id(restore("new", "--take-over", "--yes"))
    switch("old", "test")
    check_suspended()
    assert f"{first} is no longer taken over" in remove(second, "--yes")
    assert f"{old} is no longer taken over" in remove(first, "--yes")
    switch("test", "old")
    with Broker(*OPTIONS):
        append("t/0", TEXT)
        await_records(100)


def run_a_test():
    test = new_id(restore("test"))
    switch("old", "test")
    with Broker(*OPTIONS):
        append("t/0", b"only a test\n")
    return test


def a_test_is_not_the_backup():
    real = begin()
    assert "only history" in remove(real, "--yes", status=1)
    test = run_a_test()
    for said in (restore("new", "--take-over", "--yes", status=1), tool("verify", URL, status=2)):
        assert re.search(f"{real}@.* is an original cluster", said), said
        assert re.search(f"{test}@.* borrows from {real}", said), said
    assert "32 characters" in remove(test[:8], "--yes", status=1)
    assert "has no cluster" in remove("1" * 32, "--yes", status=1)
    assert "Add --yes" in remove(test, status=1)
    assert in_store(f"{test}/topics/*/*/*/*")
    remove(test, "--yes")
    assert not in_store(f"{test}/topics/*/*/*/*")
    check_suspended()
    assert " 50 records in " in tool("verify", URL)


def a_removal_spares_borrowed_records():
    real = begin()
    run_a_test()
    assert "keeps its records" in remove(real, "--yes")
    assert " 51 records in " in tool("verify", URL)
    said = restore("new", "--take-over", "--yes")
    assert f"takes over the objects and snapshots of {real}" in said, said


def a_test_cannot_take_from_the_successor():
    real = begin()
    test = run_a_test()
    successor = new_id(restore("new", "--snapshot", real, "--take-over", "--yes"))
    said = restore("test", "--snapshot", test, "--take-over", "--yes")
    assert f"only borrows from {real}" in said, said
    assert not in_store(f"snapshots/{successor}/*")


def a_lost_manifest_is_rebuilt():
    begin()
    for path in in_store("*/topics/*/*/*/*.manifest"):
        os.unlink(path)
    assert "--keep-damaged" in restore("test", "--take-over", "--yes", status=1)
    assert "repair-store" in restore("new", "--take-over", "--yes", "--keep-damaged")
    switch("old", "new")
    allow_log("manifest")
    with Broker(*OPTIONS):
        append("../cluster/control", b"repair-store\n")
        await_records(50)
        append("t/0", b"new\n")
        assert_eq(TEXT + b"new\n", read("t/0"))


a_returning_predecessor_stops()
a_running_predecessor_stops()
any_broker_that_finds_the_claim_stops_the_others()
a_swept_snapshot_is_rejected()
a_take_over_can_be_repeated_and_undone()
a_test_is_not_the_backup()
a_removal_spares_borrowed_records()
a_test_cannot_take_from_the_successor()
a_lost_manifest_is_rebuilt()
