#!/usr/bin/env python3
# flags: timeout=180
# Compaction leaves holes. Every remaining record keeps its offset, byte position and order in every
# format. Streams skip the holes, and reads by byte position fail in them.
from t import *

CNT = 3000
values = ["%d-%s" % (i, "." * (i * 7 % 50)) for i in range(CNT)]
lines = [value.encode() + b"\n" for value in values]
starts = [0]
for line in lines:
    starts.append(starts[-1] + len(line))


def read_group(name, suffix, size):
    """Returns everything that a new group receives."""
    make_group(name)
    what = b""
    with opened(group(f"{name}/topics/t{suffix}"), os.O_RDONLY) as fd:
        while len(what) < size:
            what += os.read(fd, 5000)
    return what


def check_stream(alive, text):
    assert_eq(text, read("t/0"), "cat")
    assert_eq(text, read("t/0@earliest.."))
    assert_eq(text, run("cat t/all"))
    for name in ("t/0", "t/0@earliest.."):
        with opened(topic(name), os.O_RDONLY) as fd:
            while os.read(fd, 3000):
                pass
            for at in (0, 7, len(text) // 3, len(text) - 900):
                assert_eq(text[at:at + 800], os.pread(fd, 800, at), f"{name}, given before at {at}")
    assert_eq(alive, [r["offset"] for r in records("t/0.json")])
    assert_eq([values[i] for i in alive], [r["value"] for r in records("t/all.json")])
    for i in (0, 1, alive[0], alive[1] + 1, CNT // 3, CNT // 2 + 1, alive[-3], CNT - 1):
        rest = [lines[k] for k in alive if k >= i]
        assert_eq(b"".join(rest), read(f"t/0@{i}.."), f"from {i}")
        assert_eq([k for k in alive if i <= k < i + 100],
                  [r["offset"] for r in records(f"t/0@{i}..{i + 100}.json")])
        with opened(topic(f"t/0@{i}"), os.O_RDONLY) as fd:
            assert_eq(rest[0], os.read(fd, len(rest[0])), f"a stream from {i}")
    for n in (1, 5, len(alive) - 1):
        assert_eq(b"".join(lines[i] for i in alive[-n:]), read(f"t/0@-{n}.."), f"the last {n}")


def check_positions(alive):
    text = b"".join(lines)
    with opened(topic("t/0"), os.O_RDONLY) as fd:
        assert_eq(len(text), os.fstat(fd).st_size)
        for i in range(1, CNT, 37):
            data = next(k for k in alive if k >= i)
            assert_eq(starts[data], os.lseek(fd, starts[i], os.SEEK_DATA), f"SEEK_DATA from {i}")
            assert_eq(len(text), os.lseek(fd, starts[i], os.SEEK_HOLE))
            if data != i:
                assert_errno("ESTALE", os.pread, fd, 300, starts[i])
                continue
            hole = next(k for k in range(i, CNT + 1) if k not in alive)
            assert_eq(text[starts[i]:starts[hole]][:300], os.pread(fd, 300, starts[i]), f"at {i}")


def check(turn):
    alive = [r["offset"] for r in records("t/0.json")]
    text = b"".join(lines[i] for i in alive)
    check_stream(alive, text)
    check_positions(alive)
    words = text.splitlines()
    assert_eq(words[-2:], run("tail -n 2 t/0").splitlines())
    assert_eq(words, run("tail -n 100000 t/0").splitlines())
    assert_eq([w for w in words if b"99-" in w], run("grep 99- t/0").splitlines())
    assert_eq(b"%d\n" % len(words), run("wc -l <t/0"))
    assert_eq(words[:9], run("sed 9q t/0").splitlines())
    assert_eq(words[:3], run('while read -r a; do echo "$a"; [ "${a%%-*}" = "$LAST" ] && break; '
                             "done <t/0@earliest", env={"LAST": str(alive[2])}).splitlines())
    assert_eq(text, read_group(f"lines{turn}", "", len(text)))
    got = read_group(f"json{turn}", ".json", len(read("t/0.json")))
    assert_eq(alive, [json.loads(line)["offset"] for line in got.splitlines()])


def is_cleaned():
    """True if every segment except the last is compacted."""
    said = re.search(rb" cleaned=(\d+)", read("t/status"))
    return said and int(said[1]) == max(int(name[:20]) for name in os.listdir(DATA + "/t-0")
                                        if name.endswith(".meta"))


with Broker("--set", "log.cleaner.backoff.ms=20") as broker:
    make_topic("t", 1, "cleanup.policy=compact", "segment.bytes=8192",
               "min.cleanable.dirty.ratio=0")
    for first in range(0, CNT, 20):
        append("t/0.json", b"".join(b'{"key":"%d","value":"%s"}\n' % (
            i * i % 701, values[i].encode()) for i in range(first, first + 20)))
    newest = {i * i % 701: i for i in range(CNT)}
    wait_until(is_cleaned, 90, "it is cleaned")
    offsets = {r["offset"] for r in records("t/0.json")}
    assert set(newest.values()) <= offsets and len(offsets) < len(newest) + 200, len(offsets)
    check(1)
    broker.restart()
    check(2)
    broker.kill()
    broker.start()
    check(3)
