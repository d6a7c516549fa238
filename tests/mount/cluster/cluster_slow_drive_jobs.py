#!/usr/bin/env python3
# flags: slow waits timeout=600 repeat=slow-drives
"""On slow drives, the loop of a cluster's broker does not wait for the syncs of many partitions in
series during erasures, tiering, mirroring, or the removal of a broker."""
from gated import GATED
from sites import Site
from slow_drive import *

STORE = f"{CASE_DIR}/store"
ERASURE_CNT = 20


def wait_all(name, holds, what):
    wait_until(lambda: all(map(holds, site[1].status(name))) or pause(0.2), LIMIT_S, what)


def wait_replicas(name, cnt):
    wait_all(name, lambda part: len(part["isr"].split(",")) == len(part["replicas"].split(","))
             == cnt and "state" not in part, f"{cnt} replicas are in sync")


def discard(name):
    os.rmdir(site[1].path(f"topics/{name}"))
    control(site[1].mnt, "purge all")


def check_erasures():
    site.create("keys", WIDTH, "key.index=true")
    site[1].append("topics/keys/all.json",
                   b"".join(b'{"key":"k%d","value":"secret"}\n' % i for i in range(WIDTH)))
    wait_replicas("keys", 3)
    with step("erase", ERASURE_CNT // 2):
        control(site[1].mnt, *(f"erase keys k{i}" for i in range(ERASURE_CNT)))
        wait_all("keys", lambda part: "erasing" not in part, "the erasures are complete")
    discard("keys")


def check_tiering():
    site.create("tiered", WIDTH, "segment.bytes=1024")
    values = ["x" * 1100, "last"]
    for value in values:
        write_all(site[1].mnt, "tiered", value)
    with step("uploading and evicting"):
        site[1].append("topics/tiered/config", b"remote.storage.enable=true\n"
                       b"remote.upload.interval.ms=100\nlocal.retention.ms=1\n")
        wait_until(lambda: not any(glob.glob(f"{node.data}/tiered-*/{0:020}.*") for node in site)
                   or pause(0.2), LIMIT_S, "the first segments are evicted")
        assert_values(site[1].mnt, "tiered", values)
    with step("repair-store and backup"):
        control(site[1].mnt, "repair-store", "backup")
        wait_until(lambda: b" finished=1 " in site[1].read("cluster/backup") or pause(0.2),
                   LIMIT_S, "the backup has ended")
    discard("tiered")


def check_mirror(source):
    source.create("t", WIDTH)
    write_all(source.any.mnt, "t", "copied")
    with step("mirroring"):
        link = site.link(source, "topics=t", f"promote.timeout.ms={LIMIT_S}000")
        link.wait_ends("t", [1] * WIDTH, LIMIT_S)
    with step("promote"):
        link.do("promote t")
        write_all(site[1].mnt, "t", "own")


def check_removal():
    site[1].append("topics/t/config", b"replication.factor=2\n")
    wait_replicas("t", 2)
    with step("drain"):
        control(site[1].mnt, "drain 3")
        wait_until(lambda: b"drain 3 " not in site[1].read("cluster/control") or pause(0.2),
                   LIMIT_S, "the broker is drained")
    with step("remove"):
        control(site[1].mnt, "remove 3")
        site[3].process.wait(LIMIT_S)
        assert_values(site[1].mnt, "t", ["copied", "own"])


os.mkdir(STORE)
site = Site("slow", 3, *OPTIONS, "--set", f"remote.storage.url=file://{STORE}",
            "--set", "remote.snapshot.interval.ms=1s",
            "--set", "log.retention.check.interval.ms=1s", gateways=False)
for member in site:
    member.argv[0] = GATED
with site:
    check_erasures()
    check_tiering()
    with Site("source") as other:
        check_mirror(other)
    check_removal()
