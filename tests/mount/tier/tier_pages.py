#!/usr/bin/env python3
# flags: slow timeout=300
"""A partition with more ranges than fit into its root manifest survives retention, sweeps, `verify`
and `restore --copy` (rule 4)."""
import glob
import shutil

from t import *

STORE = f"{CASE_DIR}/store"
URL = f"file://{STORE}"
OPTIONS = ("--set", f"remote.storage.url={URL}", "--set", "log.retention.check.interval.ms=20",
           "--set", "remote.snapshot.interval.ms=20", "--set", "remote.snapshot.retention.ms=0")
CNT = 450


def lines(first, end):
    return b"".join(b"record %01092d\n" % i for i in range(first, end))


def objects(suffix):
    return glob.glob(f"{glob.escape(STORE)}/*/topics/orders/*/0/*.{suffix}")


def upload(first, end):
    """Each record becomes a range."""
    for i in range(first, end):
        append("orders/0", lines(i, i + 1))
        wait_until(lambda: b" upload_lag_bytes=0" in read("orders/status"), what="the upload")


def check(first, end, page_cnt):
    wait_until(lambda: [len(objects(suffix)) for suffix in ("data.zst", "page", "manifest")] ==
               [end - first, page_cnt, 1], 60, "the sweep")
    wait_until(lambda: int(re.search(rb" local_bytes=(\d+)", read("orders/status"))[1]) < 1024,
               what="eviction")
    assert_eq(lines(first, end), read(f"orders/0@{first}..{end}"))
    # Without retention, a snapshot can expire between the listing and its download.
    said = wait_until(lambda: not (got := run(TOPICFS, "verify", URL, status=None))[0] and got[1],
                      30, "an intact backup")
    assert f" {end - first} records in ".encode() in said


os.mkdir(STORE)
with Broker(*OPTIONS) as broker:
    make_topic("orders", 1, "remote.storage.enable=true", "remote.upload.interval.ms=1",
               "segment.bytes=1024", "local.retention.bytes=0")
    upload(0, CNT)
    check(0, CNT, 2)
    # The start moves into the first page, and then past it.
    for start, pages in ((50, 2), (230, 1)):
        append("../cluster/control", b"delete-records orders 0 %d\n" % start)
        check(start, CNT, pages)
    broker.stop()

    old = [path for path in glob.glob(f"{glob.escape(STORE)}/*") if not path.endswith("snapshots")]
    shutil.rmtree(DATA)
    run(TOPICFS, "restore", "--from", URL, "--data", DATA, "--copy", cwd="/", limit_s=60)
    for path in old:
        shutil.rmtree(path)
    broker.start()
    assert b"borrowed" not in read("orders/status")
    assert_eq(lines(230, CNT), read(f"orders/0@230..{CNT}"))
    upload(CNT, CNT + 1)
    assert_eq(lines(230, CNT + 1), read(f"orders/0@230..{CNT + 1}"))
    configure("orders", "retention.ms=1")
    wait_until(lambda: not objects("*"), 60, "retention removes every object")
