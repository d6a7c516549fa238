#!/usr/bin/env python3
# A deposed leader of release a5058bed answers a repair request with records that were never
# committed. A new broker must not put them in the place of the committed ones.
import errno
import os

from links import Links, enter_network
from t import CASE_DIR, TOPICFS, Child, allow_log, assert_eq, run, wait_until
from three import Cluster, Node, release

OLD = release("a5058bed")
FIRST = f"t-0/{0:020}"
# Only the first of these fits into the first segment.
FRESH = [b"fresh %03000d\n" % n for n in range(2)]


def stored(node: Node) -> bytes:
    with open(f"{node.data}/{FIRST}.data", "rb") as f:
        return f.read()


def shown(node: Node) -> bytes:
    try:
        return node.read("topics/t/0")
    except OSError as e:
        assert_eq("EIO", errno.errorcode[e.errno])
        return b""


enter_network()
allow_log(r"ERROR t-0: |unfit to lead until")
cluster = Cluster("--set", "log.scrub.interval.ms=500")
old, new, intact = cluster
links = Links(cluster)
old.install(OLD)
with cluster:
    new.append("cluster/control", b"create t segment.bytes=4096 min.insync.replicas=1\n")
    new.append("cluster/control", b"reassign t 0 1,2,3\n")
    cluster.wait_in_sync("t")
    new.append("cluster/control", b"elect t\n")
    new.append("topics/t/0", b"first\n")
    cluster.converge("t")
    links.cut((1, 2), (2, 1), (1, 3), (3, 1))
    writer = Child(old.append, "topics/t/0", FRESH[0].replace(b"fresh", b"stale"))
    wait_until(lambda: b"stale" in stored(old), 30, "the isolated leader has the record")
    wait_until(lambda: new.status("t")[0]["leader"] == "2", 60, "the failover")
    for line in FRESH:
        new.append("topics/t/0", line)
    intact.stop()
    # The new leader cannot read its epochs, so the old one cannot truncate its log.
    with open(f"{new.data}/{FIRST}.meta", "r+b") as f:
        f.write(bytes(os.fstat(f.fileno()).st_size))
    wait_until(lambda: "damaged" in new.status("t")[0], 60, "the corruption is found")
    links.heal()
    wait_until(lambda: "is not used for the repair" in new.said() or shown(new), 60, "a decision")
    intact.start()
    intact.wait_ready()
    writer.wait(60)
    cluster.wait_in_sync("t")
    # The old broker may have forwarded its write to the new leader.
    for each in cluster:
        text = wait_until(lambda each=each: shown(each), 60)
        assert_eq([b"first", b"fresh", b"fresh"], [line[:5] for line in text.splitlines()[:3]])
for each in cluster:
    run(TOPICFS, "verify", each.data, cwd=CASE_DIR)
