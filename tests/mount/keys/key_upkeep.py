#!/usr/bin/env python3
# flags: slow waits timeout=300
# On every broker, reads by key agree with a scan after a move, a repair and compaction.
import glob
import pathlib

from thin import *

KEYS = [f"k{n}" for n in range(20)]


def write(turn):
    one.append("topics/t/all.json", "".join(
        json.dumps({"key": key, "value": f"{turn} of {key}"}) + "\n" for key in KEYS).encode())


def check(turn, has_history=True):
    cluster.converge("t")
    for node in cluster:
        for key in KEYS:
            wanted = [f"{n} of {key}\n".encode() for n in range(turn + 1)]
            assert_eq(wanted[-1], node.read(f"topics/t/keys/{key}/value"))
            if has_history:
                assert_eq(b"".join(wanted), node.read(f"topics/t/keys/{key}/all"))


def move(replicas):
    one.append("cluster/control", f"reassign t 0 {replicas}\n".encode())
    wait_until(lambda: one.status("t")[0]["replicas"] == replicas, 60, "the move")
    cluster.wait_in_sync("t", 2)


allow_log("do not match their checksum")
with Cluster("--set", "log.scrub.interval.ms=500", "--set", "log.cleaner.backoff.ms=20") as cluster:
    one = cluster[1]
    one.append("cluster/control", b"create t key.index=true replication.factor=2 "
                                  b"min.insync.replicas=1 segment.bytes=4096\n")
    for turn in range(40):
        write(turn)
    cluster.converge("t")
    with (Gateway(data=cluster[2].data) as gateway, ThinMount("thin", gateway.url) as thin,
          opened(thin.path("topics/t/keys/k0/all@latest"), os.O_RDONLY) as thin_follower,
          opened(one.path("topics/t/keys/k0/all@latest"), os.O_RDONLY) as follower):
        for turn, replicas in enumerate(("2,3", "3,1", "1,2"), 40):
            move(replicas)
            write(turn)
            for fd in follower, thin_follower:
                assert_eq(b"%d of k0\n" % turn, os.read(fd, 99))
            check(turn)

    segment = pathlib.Path(sorted(glob.glob(one.data + "/t-0/*.data"))[1])
    sound = segment.read_bytes()
    with segment.open("r+b") as f:
        f.write(b"X" * 50)
    wait_until(lambda: segment.read_bytes() == sound and "damaged" not in one.status("t")[0], 60)
    check(42)

    one.append("topics/t/config", b"cleanup.policy=compact\nmin.cleanable.dirty.ratio=0\n")
    for turn in range(43, 60):
        write(turn)
        check(turn, has_history=False)
    # A replica compacts a segment only after its appends can no longer be retried.
    wait_until(lambda: int(one.status("t")[0].get("cleaned", 0)) > 800, 150, "compaction")
    history = one.read("topics/t/keys/k0/all").splitlines()
    assert b"0 of k0" not in history and history[-1] == b"59 of k0", history
