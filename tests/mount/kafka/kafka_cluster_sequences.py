#!/usr/bin/env python3
# flags: slow timeout=180
# A new leader recognizes the retry of an idempotent producer: if the records have old timestamps,
# and if they were deleted or compacted away before this replica could fetch them.
# Batches also keep their codec through forwarding, replication, compaction and a restart.
from three import *
from clients import *
from kafka_wire import Connection, Transactional, settled

NAMES = ("old", "deleted", "compacted")
BATCHES = [numbered(0, key=b"stays", age_ms=10**8), numbered(1, 2, key=b"k", age_ms=10**8)]


def leaders() -> set[str]:
    return {cluster[3].status(name)[0]["leader"] for name in NAMES}


def produce_with_codecs(node: Node) -> None:
    """Compaction removes the first record, and so rewrites its batch."""
    value = b"v" * 200
    with Kafka(mount=node.mnt) as kafka:
        via = Connection(kafka.port)
        for records in (batch_of([value] * 2, key=b"a", compression=1), batch_of([value], key=b"b"),
                        batch_of([value], 8, 0, 0, key=b"c", compression=2)):
            assert_eq(0, via.produce(b"codecs", records))
        assert_eq(0, via.produce(b"single", batch_of([value], compression=1)))
        p = Transactional(via, b"p")
        assert_eq([0, 0, 0], [p.begin(), p.produce(0, value, codec=3), settled(p.commit)])


def check_codecs(node: Node) -> None:
    with Kafka(mount=node.mnt) as kafka:
        via = Connection(kafka.port)
        assert_eq([[1, 0, 2], [3], [1]],
                  [via.codecs(b"codecs")[:3], via.codecs(b"t"), via.codecs(b"single")],
                  f"broker {node.number}")


def is_compacted() -> bool:
    for name in ("compacted", "codecs"):
        cluster[1].append(f"topics/{name}/by-key/k", b"x" * 1000 + b"\n")
    pause(0.1)
    return not any(b"2\n" in cluster[n].read("topics/compacted/0") or
                   b'"offset":0,' in cluster[n].read("topics/codecs/0.json") for n in (1, 2))


# Replicated segments are compacted no sooner than two request timeouts after they are closed.
with Cluster("--set", "log.cleaner.backoff.ms=20", "--set", "request.timeout.ms=2000") as cluster:
    for name in (*NAMES, "codecs", "t", "single"):
        os.mkdir(cluster[1].path("topics/" + name))
        cluster.wait_in_sync(name)
    for name in ("compacted", "codecs"):
        cluster[1].append(f"topics/{name}/config", b"cleanup.policy=compact\nsegment.bytes=1024\n"
                          b"min.cleanable.dirty.ratio=0\n")
    # The other brokers read this topic remotely.
    cluster[1].append("topics/single/config", b"replication.factor=1\n")
    cluster[1].append("cluster/control", b"reassign single 0 1\n")
    wait_until(lambda: cluster[1].status("single")[0]["replicas"] == "1", 30, "it has moved")
    cluster.wait_in_sync("single", 1)
    cluster[3].stop()
    for name in (*NAMES, "codecs", "t"):
        cluster.wait_in_sync(name, 2)
    produce_with_codecs(cluster[2 if cluster[1].status("codecs")[0]["leader"] == "1" else 1])
    with Kafka(mount=cluster[1].mnt) as kafka:
        for name in NAMES:
            assert_eq([(0, 0), (0, 1)], [kafka.produce(name.encode(), b)[0] for b in BATCHES])
    cluster[1].append("topics/old/0", b"x\n" * 250000)
    cluster[1].append("cluster/control", b"delete-records deleted 0 latest\n")
    wait_until(is_compacted, 60, "the batch is compacted away")
    cluster[3].start()
    cluster[3].wait_ready()
    for name in (*NAMES, "codecs", "t"):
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
    for node in cluster:
        check_codecs(node)
