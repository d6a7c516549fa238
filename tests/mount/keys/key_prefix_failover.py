#!/usr/bin/env python3
# flags: timeout=120
# A listing and a reader of a prefix continue without a gap or a repetition when a leader is killed,
# on a broker with a replica and on one without.
from three import *

KEYS = [f"s.{n:04}-with-a-long-name" for n in range(6000)]


def put(node, pairs):
    with opened(node.path("topics/t/all.json"), os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, "".join(json.dumps({"key": k, "value": v}) + "\n" for k, v in pairs).encode())
        os.fsync(fd)


def take(f, cnt):
    return [(r["key"], r["value"]) for r in (json.loads(f.readline()) for _ in range(cnt))]


with Cluster() as cluster:
    cluster[1].append("cluster/control", b"create t key.index=true num.partitions=3 "
                      b"replication.factor=2 min.insync.replicas=1\n")
    cluster.converge()
    put(cluster[1], [(key, "old") for key in KEYS])
    cluster.converge("t")
    survivors = cluster[1], cluster[2]
    with contextlib.ExitStack() as stack:
        name = "topics/t/keys/%s.%/values@earliest.json"
        streams = [stack.enter_context(open(n.path(name), "rb")) for n in survivors]
        listings = [stack.enter_context(os.scandir(n.path("topics/t/keys"))) for n in survivors]
        for stream, listing in zip(streams, listings):
            assert_eq(([(KEYS[0], "old")], KEYS[0]), (take(stream, 1), next(listing).name))
        put(cluster[3], [(key, "before") for key in KEYS[::500]])
        cluster[3].kill()
        for stream, listing in zip(streams, listings):
            assert KEYS[1:] == [entry.name for entry in listing]
            assert [(key, "old") for key in KEYS[1:]] == take(stream, len(KEYS) - 1)
            assert_eq([(key, "before") for key in KEYS[::500]], sorted(take(stream, 12)))
        for key in KEYS[:9]:
            os.unlink(cluster[1].path(f"topics/t/keys/{key}/value"))
        for stream in streams:
            assert_eq([(key, None) for key in KEYS[:9]], sorted(take(stream, 9)))
