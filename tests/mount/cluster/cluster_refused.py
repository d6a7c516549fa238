#!/usr/bin/env python3
# A producer in a cluster skips an invalid line only if its name asks for that. The producer's size
# then includes the line, also after the producers move to another broker.
from three import *

LONG = b"L" * 1001
LINES = b"one\n" + LONG + b"\n" + LONG + b"\ntwo\n" + LONG
RECORDS = b'{"value":"one"}\nno json\n{"value":"' + LONG + b'"}\n{"value":"two"}\n{"value"'


def ship(node, name, source):
    """Ships like a shell loop: each iteration opens the file and resumes at its size."""
    refusals = 0
    while True:
        with opened(node.path("topics/t/producers/" + name), os.O_WRONLY) as fd:
            pos = os.fstat(fd).st_size
            if pos == len(source):
                return refusals
            try:
                os.pwrite(fd, source[pos:], pos)
            except OSError as e:
                assert e.errno in (errno.EMSGSIZE, errno.EINVAL), e
                assert_eq(0, os.fstat(fd).st_size)
                refusals += 1
                assert refusals < 3, "the option has no effect"
                name += f"@skip={len(source)}" * (refusals == 2)


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"max.message.bytes=1000\n")
    cluster.wait_in_sync("t")
    assert_eq(2, ship(cluster[1], "a", LINES))
    assert_eq(2, ship(cluster[2], "a.json", RECORDS))
    # The rest of the invalid last line is skipped too, although the owner has changed.
    parts = cluster[1].read("cluster/partitions").decode()
    owner = int(re.search(r"topic=__transaction_state partition=0 leader=(\d+)", parts)[1])
    cluster[owner].kill()
    rest = [node for node in cluster if node.number != owner]
    assert_eq(len(LINES), os.stat(rest[0].path("topics/t/producers/a")).st_size)
    assert_eq(0, ship(rest[0], "a", LINES + b"LL\nthree\n"))
    assert_eq(0, ship(rest[1], "a.json", RECORDS + b':"three"}\n'))
    for node in rest:
        assert_eq(b"one\ntwo\none\ntwo\nthree\nthree\n", node.read("topics/t/0"))
