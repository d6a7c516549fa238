#!/usr/bin/env python3
# flags: slow timeout=120
# Every kind of mount reads, follows and conditionally writes keys, while brokers reload and crash.
import threading
from concurrent.futures import ThreadPoolExecutor

from t import *
from three import BucketMount, Cluster, Mount

STORE = f"{CASE_DIR}/store"
WRITERS = 160  # more on one mount than a partition remembers results for
stops = threading.Event()


def count_up(node, key: int) -> bytes:
    """The only writer of a key gets no conflict, even if its write is replayed."""
    with opened(node.path(f"topics/t/keys/{key}/all@0"), os.O_WRONLY) as fd:
        while not stops.is_set():
            os.write(fd, b"%d\n" % counts[key])
            counts[key] += 1
    return b"".join(b"%d\n" % i for i in range(counts[key]))


def crash(node) -> None:
    pid = node.pid
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: has_ended(pid))


def await_writers() -> None:
    before = list(counts)
    wait_until(lambda: any(w.done() for w in writers) or all(map(int.__gt__, counts, before)), 30)


os.mkdir(STORE)
allow_log("killed by signal 9")
with (Cluster("--set", f"remote.storage.url=file://{STORE}",
              "--set", "remote.snapshot.interval.ms=100") as cluster,
      Mount("client", [node.port for node in cluster]) as client):
    cluster[1].append("cluster/control", b"create t key.index=true remote.storage.enable=true "
                      b"remote.upload.interval.ms=100\n")
    cluster.wait_in_sync("t")
    cluster.converge("t", mounts=(client,))
    leader = cluster[int(client.status("t")[0]["leader"])]
    follower = cluster[leader.number % 3 + 1]
    mounts = leader, follower, client

    # These records need several responses, by their number and by their size.
    client.append("topics/t/keys/a/all", b"small\n" * 600)
    client.append("topics/t/keys/a/all.json", b'{"value":null,"headers":{"h":"v"}}\n')
    for _ in range(3):
        client.append("topics/t/keys/a/all", b"x" * 500000 + b"\n")
    for node in mounts:
        for suffix in "", ".json", "@-5..json", "@7..400":
            assert leader.read("topics/t/0" + suffix) == node.read("topics/t/keys/a/all" + suffix)
        for name in "value.json", "all@590..batch":
            assert leader.read("topics/t/keys/a/" + name) == node.read("topics/t/keys/a/" + name)
        assert_errno("ENOENT", node.read, "topics/t/keys/b/value")
        assert_errno("EEXIST", node.append, "topics/t/keys/a/all@0", b"x\n")
        assert b"newest record has offset 603" in node.read("errors")

    counts = [0] * WRITERS
    with (opened(client.path("topics/t/keys/idle/all@latest"), os.O_RDONLY) as idle,
          ThreadPoolExecutor(WRITERS) as pool):
        writers = [pool.submit(count_up, mounts[min(key % 4, 2)], key) for key in range(WRITERS)]
        try:
            for step in client.reload, leader.reload, lambda: crash(client), lambda: crash(leader):
                await_writers()
                step()
            await_writers()
            leader.append("topics/t/keys/idle/all", b"at last\n")
            assert_eq(b"at last\n", os.read(idle, 99))
        finally:
            stops.set()
        for key, writer in enumerate(writers):
            assert_eq(writer.result(), client.read(f"topics/t/keys/{key}/all"))

    with BucketMount("bucket", f"file://{STORE}") as bucket:
        wait_until(lambda: os.path.exists(bucket.path("topics/t"))
                   and os.path.getsize(bucket.path("topics/t/0")), 30)
        for name in "all", "value":
            assert_errno("ENOTSUP", bucket.read, "topics/t/keys/a/" + name)
        assert b"object store has no key index" in bucket.read("errors")
