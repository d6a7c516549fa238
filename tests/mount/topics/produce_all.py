#!/usr/bin/env python3
# flags: follower remote thin
# What is appended to `all` without keys spreads over the partitions, the lines of one write stay
# together and in order; JSON lines choose their partition, and a write is checked whole before
# any.
import collections

from t import *

with Broker():
    make_topic("t", 4)
    want = set()
    with opened(topic("t/all"), os.O_WRONLY | os.O_APPEND) as fd:
        for i in range(200):
            lines = [b"%d-%d %s" % (i, j, b"x" * 200) for j in range(3)]
            os.write(fd, b"\n".join(lines) + b"\n")
            want.update(lines)
    parts = [read(f"t/{p}").splitlines() for p in range(4)]
    assert_eq(want, set(sum(parts, [])))
    assert_eq(600, sum(map(len, parts)))
    counts = [len(p) for p in parts]
    assert min(counts) >= 75 and max(counts) <= 225, f"not spread: {counts}"
    for part in parts:
        assert_eq(0, len(part) % 3, "one write went to two partitions")
        for i in range(0, len(part), 3):
            number = part[i].split(b"-")[0]
            assert_eq([b"%s-%d" % (number, j) for j in range(3)],
                      [line.split(b" ")[0] for line in part[i:i + 3]])
        order = [int(line.split(b"-")[0]) for line in part]
        assert_eq(sorted(order), order, "order within a partition")

    # Small jobs too, each from an open file of its own, and after a large write; so do those in
    # other forms, and a partition that is new takes its share and not everything.
    for name, line in (("all", b"job %d\n"), ("all.json", b'{"value":"job %d"}\n'),
                       ("all.msg", b"job %d")):
        make_topic("jobs", 4)
        append("jobs/" + name, line % 0 if name != "all" else b"x" * 1000000 + b"\n")
        for i in range(100):
            append("jobs/" + name, line % i)
        counts = [len(records(f"jobs/{p}.json")) for p in range(4)]
        assert min(counts) >= 22 and max(counts) <= 28, f"{name} is not spread: {counts}"
        configure("jobs", "num.partitions=5")
        for i in range(100):
            append("jobs/" + name, line % i)
        counts = [len(records(f"jobs/{p}.json")) for p in range(5)]
        assert 18 <= counts[4] <= 22, f"{name}: the new one has taken {counts}"
        os.rmdir(topic("jobs"))

    # Of many partitions some take turns, far from each other, and in the end all of them.
    make_topic("many", 200)
    with opened(topic("many/all"), os.O_WRONLY | os.O_APPEND) as fd:
        for i in range(100):
            os.write(fd, b"job\n")
        taken = [r["partition"] for r in records("many/all.json")]
        assert_eq([2] * 50, [taken.count(p) for p in set(taken)])
        assert all(min(abs(p - q) for q in taken) < 4 for p in range(200)), taken
        for i in range(4000):
            os.write(fd, b"job\n")
    counts = collections.Counter(r["partition"] for r in records("many/all.json"))
    assert len(counts) == 200 and max(counts.values()) <= 40, counts

    make_topic("u", 3)
    append("u/all.json", b"".join(b'{"partition":%d,"value":"%d"}\n' % (i % 3, i)
                                  for i in range(9)))
    assert_eq([b"0\n3\n6\n", b"1\n4\n7\n", b"2\n5\n8\n"], [read(f"u/{p}") for p in range(3)])
    for bad in (b'{"partition":3,"value":"x"}\n', b'{"value":5,"valeu":6}\n', b"{\n"):
        good = b"".join(b'{"partition":%d,"value":"y"}\n' % p for p in range(3))
        assert_errno("EINVAL", append, "u/all.json", good + bad)
    configure("u", "max.message.bytes=10")
    assert_errno("EMSGSIZE", append, "u/all.json",
                 b'{"partition":0,"value":"y"}\n{"partition":1,"value":"%s"}\n' % (b"l" * 11))
    assert_eq([b"0\n3\n6\n", b"1\n4\n7\n", b"2\n5\n8\n"], [read(f"u/{p}") for p in range(3)])
    # One write of msg is one record, wherever it goes.
    with opened(topic("u/all.msg"), os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, b"a\nb\n")
    assert "a\nb\n" in [r["value"] for r in records("u/all.json")]
