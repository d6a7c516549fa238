#!/usr/bin/env python3
# Not run on a follower: the coordinator would delete the records earlier than this broker.
# A group that was inactive for longer than the retention gets one error, whichever member opens
# whichever file, even across a broker crash. It then resumes at the oldest records. Likewise, a
# group with auto.offset.reset=none gets one error if it has no committed offset.
from t import *

CNT = 3


def starts():
    return [int(n) for n in re.findall(r"\bstart=(\d+)", read("t/status").decode())]


def fill():
    for i in range(CNT):
        for _ in range(10):
            append(f"t/{i}", (b"record %s\n" % (b"." * 80)) * 10)


def is_at_rest():
    """True if retention has nothing more to delete. A segment is about 1,300 bytes long."""
    sizes = re.findall(r"\bsize=(\d+)", read("t/status").decode())
    return all(int(n) < 2048 + 1400 for n in sizes)


def overtake():
    """Makes retention delete records that no group has read yet."""
    before = starts()
    fill()
    wait_until(lambda: all(a > b for a, b in zip(starts(), before)))
    wait_until(is_at_rest)


def everything(name):
    """Returns the records that a new member receives, and the number of errors that it gets."""
    got, stale = b"", 0
    with opened(group(name), os.O_RDONLY | os.O_NONBLOCK) as fd:
        while True:
            try:
                got += os.read(fd, 100000)
            except BlockingIOError:
                return got.count(b"\n"), stale
            except OSError as e:
                assert_eq(errno.ESTALE, e.errno)
                stale += 1


def kept():
    """Returns the retained records."""
    ends = re.findall(r"\bend=(\d+)", read("t/status").decode())
    return sum(int(n) for n in ends) - sum(starts())


def lag(name):
    return sum(int(row.split()[4]) for row in get(name + "/lag").splitlines()[1:])


def one_is_told(name, file="t"):
    """A member gets the error and closes its file. No later member gets the error again."""
    with opened(group(f"{name}/topics/{file}"), os.O_RDONLY) as fd:
        p = select.poll()
        p.register(fd, select.POLLIN)
        assert p.poll(10000)
    with opened(group(f"{name}/topics/{file}"), os.O_RDONLY) as fd:
        assert_errno("ESTALE", os.read, fd, 100000)


with Broker("--set", "log.retention.check.interval.ms=20") as broker:
    make_topic("t", CNT, "segment.bytes=1024", "retention.bytes=2048")
    fill()
    for name in ("lines", "json", "killed", "shell"):
        make_group(name)
        put(name + "/commit", "".join(f"t {i} 1\n" for i in range(CNT)))
    make_group("none", "auto.offset.reset=none")
    overtake()
    for name in ("lines", "json", "killed", "none", "shell"):
        if name != "none":
            assert_eq(kept(), lag(name), "what is gone is not counted")
        one_is_told(name, "t.json" if name == "json" else "t")
        assert_errors_line(f" ESTALE .*groups/{name}/topics/t.*2 other partitions")
        if name in ("killed", "none"):
            broker.kill()
            broker.start()
            wait_until(is_at_rest)
        assert_eq(kept(), lag(name))
        assert_eq((kept(), 0), everything(f"{name}/topics/t"), name)
        assert_eq(0, lag(name))

    # If retention deletes records ahead of an active member, that member gets one error for all of
    # its partitions. The next member gets none.
    for name in ("lines", "json"):
        put(name + "/seek", "t latest\n")
        append("t/0", b"x\n")
        with opened(group(f"{name}/topics/t" + ("" if name == "lines" else ".json")),
                    os.O_RDONLY) as fd:
            assert os.read(fd, 10000)
            overtake()
            assert_errno("ESTALE", os.read, fd, 10000)
            assert os.read(fd, 10000)
        assert_eq((kept(), 0), everything(f"{name}/topics/t"))

    # Each member gets the error for its own partitions.
    put("lines/seek", "t latest\n")
    with opened(group("lines/topics/t"), os.O_RDONLY) as one, \
            opened(group("lines/topics/t"), os.O_RDONLY) as two:
        for i in range(CNT):
            append(f"t/{i}", b"x\n")
        assert os.read(one, 10) and os.read(two, 10)
        overtake()
        for fd in one, two:
            assert_errno("ESTALE", os.read, fd, 10000)
            assert os.read(fd, 10000)
