#!/usr/bin/env python3
# A new leader recognizes the retry of an idempotent producer: if the records have old timestamps,
# and if they were deleted or compacted away before this replica could fetch them.
from three import *
from clients import *

NAMES = ("old", "deleted", "compacted")
BATCHES = [numbered(0, key=b"stays", age_ms=10**8), numbered(1, 2, key=b"k", age_ms=10**8)]


def leaders() -> set[str]:
    return {cluster[3].status(name)[0]["leader"] for name in NAMES}


def is_compacted() -> bool:
    cluster[1].append("topics/compacted/by-key/k", b"x" * 1000 + b"\n")
    pause(0.1)
    return not any(b"2\n" in cluster[n].read("topics/compacted/0") for n in (1, 2))


# Replicated segments are compacted no sooner than two request timeouts after they are closed.
with Cluster("--set", "log.cleaner.backoff.ms=20", "--set", "request.timeout.ms=2000") as cluster:
    for name in NAMES:
        os.mkdir(cluster[1].path("topics/" + name))
        cluster.wait_in_sync(name)
    cluster[1].append("topics/compacted/config",
                      b"cleanup.policy=compact\nsegment.bytes=1024\nmin.cleanable.dirty.ratio=0\n")
    cluster[3].stop()
    for name in NAMES:
        cluster.wait_in_sync(name, 2)
    with Kafka(mount=cluster[1].mnt) as kafka:
        for name in NAMES:
            assert_eq([(0, 0), (0, 1)], [kafka.produce(name.encode(), b)[0] for b in BATCHES])
    cluster[1].append("topics/old/0", b"x\n" * 250000)
    cluster[1].append("cluster/control", b"delete-records deleted 0 latest\n")
    wait_until(is_compacted, 60, "the batch is compacted away")
    cluster[3].start()
    cluster[3].wait_ready()
    for name in NAMES:
        cluster.wait_in_sync(name)
    # The state that it got from the leader must be on its disk.
    cluster[3].kill()
    cluster[3].start()
    cluster[3].wait_ready()
    for name in NAMES:
        cluster.wait_in_sync(name)
        cluster[1].append("cluster/control", f"reassign {name} 0 3,1,2\n".encode())
        cluster[1].append("cluster/control", f"elect {name}\n".encode())
    wait_until(lambda: leaders() == {"3"}, 60, "broker 3 leads")
    with Kafka(mount=cluster[2].mnt) as kafka:
        for name in NAMES:
            end = int(cluster[3].status(name)[0]["end"])
            batches = (BATCHES[1], numbered(3, key=b"k"), numbered(5, key=b"k"))
            assert_eq([(0, 1), (0, end), (OUT_OF_ORDER, -1)],
                      [kafka.produce(name.encode(), b)[0] for b in batches], name)
