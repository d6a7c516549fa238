#!/usr/bin/env python3
# producers/ID is the same file on all mounts of a cluster. Its size is the same everywhere,
# whichever mount is written to. A second writer on any mount fences the first.
from three import *


def size(node, name="host7"):
    return os.stat(node.path(f"topics/t/producers/{name}")).st_size


def put_at(fd, pos, what):
    assert_eq(len(what), os.pwrite(fd, what, pos))


def push_in(path):
    """Keeps making writes that end within a line, even after another writer opens the file."""
    while not os.path.exists(CASE_DIR + "/end"):
        with opened(path, os.O_WRONLY | os.O_APPEND) as fd:
            try:
                while not os.path.exists(CASE_DIR + "/end"):
                    os.write(fd, b"x\ny")
            except OSError as e:
                assert_eq(errno.ESTALE, e.errno)
        pause(0.02)


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"num.partitions=3\n")
    cluster.wait_in_sync("t")
    assert_eq([0, 0, 0], [size(node) for node in cluster])
    assert_eq([], os.listdir(cluster[2].path("topics/t/producers")))
    file = [node.path("topics/t/producers/host7") for node in cluster]
    with opened(file[0], os.O_WRONLY) as fd:
        put_at(fd, 0, b"one\ntwo\nth")
        assert_eq([10, 10, 10], [size(node) for node in cluster])
        assert_errno("EINVAL", os.pwrite, fd, b"x\n", 11)
        assert_errno("EINVAL", os.pwrite, fd, b"onE", 0)
        put_at(fd, 4, b"two\nthree\nfo")
        assert_eq(16, os.fstat(fd).st_size)
    # The coordinator compares a resent line even if its replica has not seen it committed yet.
    cluster[1].append("cluster/control", b"create resent num.partitions=3\n")
    cluster.wait_in_sync("resent")
    for number in range(3):
        with opened(cluster[1].path(f"topics/resent/producers/a{number}@{number}"),
                    os.O_WRONLY) as fd:
            for pos in range(0, 40, 4):
                put_at(fd, pos, b"abc\n")
                assert_errno("EINVAL", os.pwrite, fd, b"abC", pos)
    # A writer on another mount fences the first, and can append without knowing the position.
    with opened(file[0], os.O_WRONLY) as first, \
            opened(file[1], os.O_WRONLY | os.O_APPEND) as second:
        assert_errno("ESTALE", os.write, first, b"ur\n")
        assert_eq(3, os.write(second, b"ur\n"))
        assert_eq(5, os.write(second, b"five\n"))
        os.fsync(second)
    cluster[3].append("topics/t/producers/a@2", b"a\n")
    for node in cluster:
        assert_eq(24, size(node))
        assert_eq(["a@2", "host7"], sorted(os.listdir(node.path("topics/t/producers"))))
        text = b"".join(node.read(f"topics/t/{p}") for p in range(3))
        assert_eq(b"one\ntwo\nthree\nfour\nfive\n", text.replace(b"a\n", b""))
        assert node.read("topics/t/2").endswith(b"a\n")
        for name in ("a@3", "a@", ".a", "a.msg"):
            assert_errno("ENOENT", os.stat, node.path("topics/t/producers/" + name))
    # When open returns, the previous writer's in-flight writes are either stored or never will be.
    pusher = Child(push_in, cluster[1].path("topics/t/producers/b"))
    for _ in range(15):
        with opened(cluster[2].path("topics/t/producers/b"), os.O_WRONLY) as fd:
            at = os.fstat(fd).st_size
            try:
                assert_eq(1, os.pwrite(fd, b"z", at))
            except OSError as e:
                assert_eq(errno.ESTALE, e.errno)
        pause(0.01)
    with open(CASE_DIR + "/end", "w"):
        pass
    pusher.result(20)
    # The next owner knows which writer is the newest, even if the older one reaches it first.
    parts = cluster[1].read("cluster/partitions").decode()
    owner = int(re.search(r"topic=__transaction_state partition=0 leader=(\d+)", parts)[1])
    rest = [node for node in cluster if node.number != owner]
    with opened(rest[0].path("topics/t/producers/host7"), os.O_WRONLY) as first, \
            opened(rest[1].path("topics/t/producers/host7"), os.O_WRONLY | os.O_APPEND) as second:
        cluster[owner].kill()
        assert_errno("ESTALE", os.pwrite, first, b"six\n", 24)
        assert_eq(4, os.write(second, b"six\n"))
    assert_eq([28, 28], [size(node) for node in rest])
