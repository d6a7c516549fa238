#!/usr/bin/env python3
# A mirror takes key.index from its source or its link. It stops if the source has a key in another
# partition or gains partitions, and continues without the index. It erases a key once it has the
# tombstone of its source.
from health import await_problem
from sites import *

VALUE = b"v" * 5000 + b"\n"


def produce(name, partition, codec):
    run("kcat", "-b", a.address, "-P", "-t", name, "-p", str(partition), "-k", "anna", "-z", codec,
        stdin=VALUE, cwd="/")


with Site("a") as a, Site("b", 3) as b:
    a.create("indexed", 2, "key.index=true", "message.timestamp.type=LogAppendTime")
    a.create("late", 1)
    for codec in "none", "zstd":
        produce("indexed", 1, codec)
    link = b.link(a, "topics=indexed,late", name="plain")
    link.wait_copied(a, "indexed", "late")
    assert_eq(VALUE * 2, b.any.read("topics/indexed/keys/anna/all"))
    assert_eq(["anna"], os.listdir(b.any.path("topics/indexed/keys")))
    assert_errno("EROFS", os.unlink, b.any.path("topics/indexed/keys/anna/value"))
    assert_errno("EROFS", open, b.any.path("topics/indexed/keys/new/value"), "wb")

    a.any.append("topics/indexed/keys/anna/all", b"SECRET\n")
    link.wait_copied(a, "indexed")
    assert_errno("EBUSY", b.any.append, "cluster/control", b"erase indexed anna\n")
    a.any.append("cluster/control", b"erase indexed anna\n")
    link.wait_ends("indexed", a.ends("indexed"))
    b.any.append("cluster/control", b"erase indexed anna\n")
    assert_eq((b"\n", a.ends("indexed")), (b.any.read("topics/indexed/1"), b.ends("indexed")))
    wait_until(lambda: not any("erasing" in p for p in b.any.status("indexed")), 30)
    assert_eq(b"", run("grep", "-rsl", "SECRET", b.any.data, status=None, cwd="/")[1])
    a.any.append("topics/indexed/keys/anna/all", b"later\n")
    link.wait_copied(a, "indexed")

    a.any.append("topics/late/config", b"key.index=true\n")
    produce("late", 0, "zstd")
    wait_until(lambda: os.path.exists(b.any.path("topics/late/keys/anna/value")))

    # A mirror follows key.ttl.ms, but appends no tombstone before it is promoted.
    a.create("ttl", 1, "key.index=true", "key.ttl.ms=3600000")
    a.any.append("topics/ttl/keys/k/all", b"v\n")
    link = b.link(a, "topics=ttl", "topic.key.ttl.ms=1", name="ttl")
    link.wait_copied(a, "ttl")
    b.create("own", 1, "key.index=true", "key.ttl.ms=1500")
    b.any.append("topics/own/keys/k/all", b"v\n")
    wait_until(lambda: b.ends("own") == [2])
    assert_eq([1], b.ends("ttl"))
    link.do("promote ttl")
    wait_until(lambda: b.ends("ttl") == [2])
    a.any.append("topics/late/config", b"key.ttl.ms=3600000\n")
    wait_until(lambda: b"key.ttl.ms=3600000" in b.any.read("topics/late/config"))

    names = "none", "zstd", "grown"
    for name in names:
        a.create(name, 2)
        produce(name, 1, "zstd")
    link = b.link(a, "topics=" + ",".join(names), "topic.key.index=true")
    link.wait_copied(a, *names)
    for codec in "none", "zstd":
        produce(codec, 0, codec)
        assert "offset 0" in link.wait_state(codec, "conflict", "mirroring")[0]["reason"]
        assert_eq([0, 1], b.ends(codec))
        await_problem("mirror-stopped", f"topics/{codec}", "conflict", b.any.mnt)
        link.fails("EBUSY", "conflict", f"promote {codec}")
    a.any.append("topics/grown/config", b"num.partitions=3\n")
    produce("grown", 2, "none")
    await_problem("mirror-stopped", "links/l", "more partitions", b.any.mnt)
    link.fails("EEXIST", "new partitions", "promote grown")
    for name in names:
        b.any.append(f"topics/{name}/config", b"key.index=false\n")
    link.wait_copied(a, *names)
    for name in names:
        assert_errno("ENOTSUP", b.any.read, f"topics/{name}/keys/anna/all")
