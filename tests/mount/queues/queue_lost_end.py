#!/usr/bin/env python3
# flags: slow
# When a log loses its end, on disk or through `topicfs restore`, a queue forgets its
# acknowledgments there and delivers the new records at those offsets. It keeps the earlier ones,
# except that a restore repeats every job that was finished after its last complete snapshot.
import glob
import shutil

from queues import *

STORE = f"{CASE_DIR}/store"
URL = f"file://{STORE}"
OPTIONS = ("--set", f"remote.storage.url={URL}", "--set", "remote.snapshot.interval.ms=20",
           "--set", "remote.shutdown.timeout.ms=0")
# The offsets of 0 to 7 that each queue accepts. The log keeps 0 to 3.
ACCEPTED = {"gaps": (0, 2, 5, 7), "above": (0, 1, 2, 3, 4, 6), "all": range(8)}
NEW = [f"new {offset}" for offset in range(4, 10)]


def acknowledge():
    append("t/0", b"4\n5\n6\n7\n")
    for name, offsets in ACCEPTED.items():
        make_queue(name)
        with Worker(name, request="records=8") as w:
            leased = w.read()
        for offset in offsets:
            ack(name, "accept", leased[offset])
        for offset in set(range(4)) - set(offsets):
            ack(name, "release", leased[offset])


def check(broker, restarts, keeps=True):
    """No queue is used before the new records have taken the lost offsets."""
    assert_eq(b"0\n1\n2\n3\n", read("t/0"))
    append("t/0", "".join(line + "\n" for line in NEW).encode())
    if restarts:
        broker.restart()
    for name, offsets in ACCEPTED.items():
        with Worker(name, request="records=20") as w:
            old = [str(offset) for offset in range(4) if not (keeps and offset in offsets)]
            assert_eq(old + NEW, [record["value"] for record in w.read()], name)


def is_in_snapshot(name):
    for path in glob.glob(f"{glob.escape(STORE)}/snapshots/*/*.snapshot"):
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
            if name.encode() in file.read():
                return True
    return False


def await_snapshot():
    # The first snapshot may have read the offsets before the call.
    for _ in range(2):
        marker = os.urandom(8).hex()
        make_group(marker)
        wait_until(lambda name=marker: is_in_snapshot(name), what="a snapshot")


def on_disk():
    with Broker() as broker:
        make_topic("t")
        append("t/0", b"0\n1\n2\n3\n")
        broker.stop()
        shutil.copytree(f"{DATA}/t-0", f"{CASE_DIR}/short")
        broker.start()
        acknowledge()
    shutil.rmtree(f"{DATA}/t-0")
    os.rename(f"{CASE_DIR}/short", f"{DATA}/t-0")
    # As in a backup that copied the log first, nothing records the later end.
    for name in ("journal", "checkpoint", "debts", "clean-shutdown"):
        run("rm", "-rf", f"{DATA}/{name}", cwd="/")
    shutil.copytree(DATA, f"{CASE_DIR}/again", ignore=shutil.ignore_patterns("socket"))
    with Broker() as broker:
        check(broker, False)
    shutil.rmtree(DATA)
    os.rename(f"{CASE_DIR}/again", DATA)
    with Broker() as broker:
        check(broker, True)
    shutil.rmtree(DATA)


def restored():
    os.mkdir(STORE)
    with Broker(*OPTIONS):
        make_topic("t", 1, "remote.storage.enable=true", "remote.upload.interval.ms=20")
        append("t/0", b"0\n1\n2\n3\n")
        wait_until(lambda: b" 4 records in " in run(TOPICFS, "verify", URL, status=None)[1],
                   what="the upload")
        configure("t", "remote.upload.interval.ms=3600000")
        acknowledge()
        await_snapshot()
    os.rename(STORE, f"{CASE_DIR}/saved")
    for restarts in (False, True):
        run("rm", "-rf", DATA, STORE, cwd="/")
        shutil.copytree(f"{CASE_DIR}/saved", STORE)
        run(TOPICFS, "restore", "--from", URL, "--data", DATA, cwd="/")
        with Broker(*OPTIONS) as broker:
            check(broker, restarts, keeps=False)


allow_log("has lost its records from offset 4 on")
on_disk()
restored()
