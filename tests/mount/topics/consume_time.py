#!/usr/bin/env python3
# flags: follower thin
# Not run on a client-only mount: a read of a time range returns fewer bytes per call there.
# Timestamps may run backwards: @TIME is the first record with that timestamp or a later one, in
# every form and over many segments, and the same after a restart. A window between two times gives
# the records whose own time lies in it.
import random
from t import *

random.seed(7)
times = [1_000_000 + i * 10 + random.randrange(-400, 400) for i in range(600)]
times[100] = 5
times[200] = 1_009_999  # A clock that was far ahead for a moment.


def window(begin, end, offset=0):
    return [i for i, t in enumerate(times) if begin <= t < end and i >= offset]


def check_window(begin, end):
    """In every form; and who seeks back has the same again."""
    want, name = window(begin, end), f"t/0@t{begin}..t{end}"
    text = b"".join(b"%d\n" % i for i in want)
    assert_eq(text, read(name), name)
    assert_eq(text, read(f"t/all@t{begin}..t{end}"))
    assert_eq(want, [r["offset"] for r in records(name + ".json")], name)
    with opened(topic(name + ".msg"), os.O_RDONLY) as fd:
        assert_eq([b"%d" % i for i in want], list(iter(lambda: os.read(fd, 100), b"")))
    with opened(topic(name), os.O_RDONLY) as fd:
        for at in range(0, len(text), 97):
            assert_eq(text[at:at + 50], os.pread(fd, 50, at))
            os.pread(fd, 4096, at)
    for since, offset in (("earliest", 0), ("250", 250), ("-100", 500)):
        assert_eq(b"".join(b"%d\n" % i for i in window(-1 << 62, end, offset)),
                  read(f"t/0@{since}..t{end}"), f"from {since}")


def first(ts):
    return next((i for i, t in enumerate(times) if t >= ts), len(times))


with Broker() as broker:
    make_topic("t", 1, "segment.bytes=3000", "index.interval.bytes=100")
    for i in range(0, 600, 4):
        append("t/0.json", b"".join(b'{"value":"%d","timestamp":%d}\n' % (j, times[j])
                                    for j in range(i, i + 4)))

    def check():
        asked = [0, 5, 6, 999_000, 1_000_000, 1_009_999, 1_010_000, 2_000_000]
        asked += random.sample(times, 60) + [t + 1 for t in random.sample(times, 30)]
        for ts in asked:
            got = read(f"t/0@t{ts}..").split(b"\n", 1)[0]
            want = first(ts)
            assert_eq(b"%d" % want if want < 600 else b"", got, f"the first at {ts} or later")
            if want < 600:
                with opened(topic(f"t/0@t{ts}.json"), os.O_RDONLY) as fd:
                    record = json.loads(os.read(fd, 100000).split(b"\n", 1)[0])
                assert_eq((want, times[want]), (record["offset"], record["timestamp"]))
        assert_eq(times, [r["timestamp"] for r in records("t/0.json")])
        for _ in range(25):
            begin = random.choice(times) + random.randrange(2)
            check_window(begin, begin + random.choice((0, 1, 30, 700, 5000)))
        check_window(0, 2_000_000)
        check_window(2_000_000, 3_000_000)
        run("n=0; while read -r line; do n=$((n + 1)); done <t/0@t1002000..t1003000; "
            f"[[ $n == {len(window(1_002_000, 1_003_000))} ]]")

    check()
    broker.restart()
    check()
    broker.kill()
    broker.start()
    check()
