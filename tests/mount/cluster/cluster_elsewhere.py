#!/usr/bin/env python3
# flags: slow
# A partition with a single replica supports every operation on every mount of the cluster.
import threading

from three import *

PARTS = range(3)


def on_each(check):
    """Runs the check on all mounts concurrently. Each has to contact another broker."""
    failed = []

    def one(node):
        try:
            check(node)
        except BaseException as e:  # pylint: disable=broad-except
            failed.append((node.number, e))
    threads = [threading.Thread(target=one, args=(node,)) for node in cluster]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if failed:
        raise failed[0][1]


def lines(node, name):
    return node.read("topics/t/" + name).splitlines(keepends=True)


def check_reads(node):
    for part in PARTS:
        want = [b"%d from %d\n" % (part, n.number) for n in cluster]
        assert_eq(want, lines(node, f"{part}"), "the plain file")
        assert_eq(sum(map(len, want)), os.stat(node.path(f"topics/t/{part}")).st_size)
        assert_eq(want[1:], lines(node, f"{part}@1.."), "from an offset on")
        assert_eq(want[:1], lines(node, f"{part}@earliest..1"), "up to an offset")
        assert_eq(want[-2:], lines(node, f"{part}@-2.."), "the last ones")
        assert_eq([0, 1, 2], [json.loads(line)["offset"] for line in lines(node, f"{part}.json")])
        with opened(node.path(f"topics/t/{part}.msg"), os.O_RDONLY) as fd:
            assert_eq([line[:-1] for line in want], [os.read(fd, 100) for _ in want], "messages")
        assert_eq(61, node.read(f"topics/t/{part}.batch")[:1000].find(b"\0") + 61, "a batch")
    assert_eq(9, len(lines(node, "all.json")), "records of all")


def check_follow(node):
    """A reader that waits at the end receives records written on another mount."""
    writer = cluster[node.number % 3 + 1]
    part = node.number - 1
    with opened(node.path(f"topics/t/{part}@latest"), os.O_RDONLY) as fd, \
            opened(node.path(f"topics/t/{part}@latest"), os.O_RDONLY | os.O_NONBLOCK) as now:
        assert_errno("EAGAIN", os.read, now, 100)
        poll = select.poll()
        poll.register(now, select.POLLIN)
        assert_eq([], poll.poll(0))
        writer.append(f"topics/t/{part}", b"news\n")
        assert_eq(b"news\n", os.read(fd, 100))
        assert_eq(1, len(poll.poll(5000)))
        assert_eq(b"news\n", os.read(now, 100))


with Cluster() as cluster:
    with opened(cluster[1].path("cluster/control"), os.O_WRONLY) as control:
        os.write(control, b"create t num.partitions=3 replication.factor=1")
    assert_eq({"1", "2", "3"}, {part["replicas"] for part in cluster[2].status("t")})
    for writing in cluster:
        for number in PARTS:
            with opened(writing.path(f"topics/t/{number}"), os.O_RDWR) as answers:
                os.write(answers, b"%d from %d\n" % (number, writing.number))
                assert_eq(writing.number - 1, json.loads(os.read(answers, 1000))["offset"])
                os.fsync(answers)
    on_each(check_reads)
    on_each(check_follow)
    for writing in cluster:
        writing.append("topics/t/by-key/anna", b"%d" % writing.number)
        writing.append("topics/t/all", b"somewhere\n")
    for reading in cluster:
        of_anna = [json.loads(line) for line in lines(reading, "all.json") if b'"anna"' in line]
        assert_eq(["1", "2", "3"], [r["value"] for r in of_anna])
        assert_eq(1, len({r["partition"] for r in of_anna}))
        assert_eq(["18"], [str(sum(int(part["end"]) for part in reading.status("t")))])

    # Large reads, from any position.
    big = b"".join(b"%0*d\n" % (n % 900 + 1, n) for n in range(20000))
    with opened(cluster[1].path("topics/t/0"), os.O_WRONLY | os.O_APPEND) as out:
        begin = os.fstat(out).st_size
        for at in range(0, len(big), 1 << 20):
            os.write(out, big[at:at + (1 << 20)])

    def check_big(node):
        assert_eq(True, big == node.read("topics/t/0")[begin:], "all bytes are there")
        with opened(node.path("topics/t/0"), os.O_RDONLY) as fd:
            for pos in range(0, len(big) - 5000, len(big) // 7):
                assert_eq(big[pos:pos + 5000], os.pread(fd, 5000, begin + pos))
        last = run("tail", "-n", "1", node.path("topics/t/0"), cwd="/")
        assert_eq(big.splitlines()[-1], last.strip())
    on_each(check_big)

    # The group coordinator does not need a replica either.
    cluster[1].make_group("g")
    got = 0
    with opened(cluster[2].path("groups/g/topics/t"), os.O_RDONLY) as stream:
        while got < 20018:
            got += os.read(stream, 1 << 20).count(b"\n")
    assert_eq(20018, got)

    # The leader crashes while a mount without a replica writes and reads.
    with opened(cluster[1].path("cluster/control"), os.O_WRONLY) as control:
        os.write(control, b"create two replication.factor=2 min.insync.replicas=1")
    placed, = cluster[1].status("two")
    far, = [node for node in cluster if str(node.number) not in placed["replicas"].split(",")]
    wanted = [b"line %d\n" % n for n in range(300)]

    def write_all():
        for n, line in enumerate(wanted):
            far.append("topics/two/0", line)
            if n == 100:
                killed.set()

    killed = threading.Event()
    writer = threading.Thread(target=write_all)
    writer.start()
    with opened(far.path("topics/two/0@earliest"), os.O_RDONLY) as stream:
        given = b""
        while len(given) < sum(map(len, wanted)):
            given += os.read(stream, 1000)
            if killed.is_set() and cluster[int(placed["leader"])].process.poll() is None:
                cluster[int(placed["leader"])].kill()
    writer.join()
    assert_eq(wanted, given.splitlines(keepends=True))
    assert_eq(wanted, far.read("topics/two/0").splitlines(keepends=True))
