#!/usr/bin/env python3
# flags: follower remote thin
# A group's stream ends with until=end and wait=, and commits nothing with commit=manual. No option
# skips a record, or ends in the middle of one.
from t import *

# A member on a thin mount rejoins at the committed offset.
AFTER_RELOAD = 0 if IS_THIN else 1


def stream(name: str, flags: int = os.O_RDONLY):
    return opened(group(name.replace("/", "/topics/")), flags)


def drain(fd: int, size: int = 4096) -> bytes:
    return b"".join(iter(lambda: os.read(fd, size), b""))


def cat(name: str) -> bytes:
    with stream(name) as fd:
        return drain(fd)


def lines(first: int, end: int) -> bytes:
    return b"".join(b"%d\n" % n for n in range(first, end))


def check_bad_names() -> None:
    make_group("bad")
    for name, message in (("t@untill=end", 'unknown option "untill=end"'),
                          ("t@wait=5", "with the unit"), ("t@0", "no position"),
                          ("missing@until=end", "the topic missing does not exist")):
        assert_errno("ENOENT", cat, "bad/" + name)
        assert_errors_line(re.escape(name) + ": .*" + message)
    assert_errno("EMEDIUMTYPE", cat, "bad/t@take=1")
    assert_eq({}, shares("bad"))


def check_topic_named_like_a_format() -> None:
    make_topic("twin.jsonl")
    append("twin.jsonl/0", b"own\n")
    make_group("twin")
    assert_errno("ENOENT", os.open, group("twin/topics/twin.jsonl"), os.O_RDONLY)
    assert_errors_line(r"ENOENT .*open twin\.jsonl\.lines")
    with stream("twin/twin.jsonl.lines", os.O_RDONLY) as fd:
        assert_eq(b"own\n", os.read(fd, 1000))
    make_topic("twin")
    append("twin/0", b'{"n":7}\n')
    with stream("twin/twin.jsonl", os.O_RDONLY) as fd:
        assert_eq({"n": 7}, json.loads(os.read(fd, 1000))["value"])


def check_ends_at_open() -> None:
    for suffix in ("", ".json", ".jsonl", ".msg"):
        name = "ends" + suffix.replace(".", "-")
        make_topic(name, 3)
        make_group(name)
        assert_eq(b"", cat(f"{name}/{name}@until=end{suffix}"))
        append(name + "/0", lines(0, 2000))
        append(name + "/2", b"7\n")
        with stream(f"{name}/{name}@until=end{suffix}", os.O_RDONLY | os.O_NONBLOCK) as fd:
            append(name + "/0", b"late\n")
            append(name + "/1", b"late\n")
            text = drain(fd)
            assert b"late" not in text
            assert suffix == ".msg" or text.count(b"\n") == 2001
            assert_eq([2000, 1], [committed(name, name, n) for n in (0, 2)])
            assert_eq(b"", os.read(fd, 4096))
        assert_eq(b"late\nlate\n", cat(f"{name}/{name}@until=end"))


def check_gaps() -> None:
    """Compaction removes the last records before the end, and the next one is not skipped."""
    make_topic("gaps", 1, "cleanup.policy=compact", "segment.bytes=1024",
               "min.cleanable.dirty.ratio=0")
    append("gaps/by-key/a", b"kept\n")
    append("gaps/by-key/b", b"removed\n")
    with contextlib.ExitStack() as stack:
        fds = {}
        for name in ("lines0", "json0", "lines1", "json1"):
            make_group(name)
            put(name + "/commit", f"gaps 0 {name[-1]}\n")
            fds[name] = stack.enter_context(stream(f"{name}/gaps@until=end.{name[:-1]}"))
        append("gaps/by-key/b", b"newer\n")
        for n in range(4):
            append(f"gaps/by-key/{n}", b"x" * 900 + b"\n")
        wait_until(lambda: b"removed" not in read("gaps/0.json"), 30, "compaction")
        for name, fd in fds.items():
            text = drain(fd)
            assert (b"kept" in text) == name.endswith("0") and b"newer" not in text, text
    for name in fds:
        assert cat(name + "/gaps@until=end").startswith(b"newer\n")


def check_waits_for_assignment() -> None:
    make_topic("two", 2)
    make_group("two")
    with stream("two/two") as first:
        # The first member has received records of both partitions, and holds one of them back.
        append("two/0", b"a0\n")
        assert_eq(b"a0\n", os.read(first, 3))
        append("two/1", b"b0\n")
        assert_eq(b"b0\n", os.read(first, 3))
        append("two/0", b"a1\n")
        append("two/1", b"b1\n")
        with Child(cat, "two/two@until=end") as second:
            wait_until(lambda: state("two")["state"] == "CompletingRebalance")
            wait_until(second.is_waiting)
            assert_eq(b"a1\n", os.read(first, 3))
            assert_eq(b"b1\n", second.result())


def check_backoff() -> None:
    make_group("retry", "max.deliveries=3", "redelivery.backoff.ms=200")
    with stream("retry/t") as fd:
        assert_eq(b"0\n", os.read(fd, 100))
    assert_eq(lines(0, 10), cat("retry/t@until=end"))


def check_wait() -> None:
    make_topic("slow")
    make_group("wait")
    large = b"x" * 100_000 + b"\n"
    for wait in ("0", "10ms"):
        with stream(f"wait/slow@wait={wait}", os.O_RDONLY | os.O_NONBLOCK) as fd:
            assert_eq(b"", os.read(fd, 100))
            before = shares("wait")
            append("slow/0", large)
            assert_eq(large, drain(fd))
            assert_eq(before, shares("wait"))
            assert_eq("0", get("wait/lag").split()[-3])
    with Child(lambda: os.read(os.open(group("wait/topics/slow@wait=1h"), os.O_RDONLY), 9)) as one:
        wait_until(one.is_waiting)
        append("slow/0", b"wakes\n")
        assert_eq(b"wakes\n", one.result())


def check_idle_member_stays() -> None:
    """It times out only when it leaves records unread."""
    make_topic("idle", 2)
    make_group("idle")
    with stream("idle/idle@wait=0") as idle:
        os.read(idle, 100)
        (name,) = shares("idle")
        with Child(cat, "idle/idle") as reader, stream("idle/idle"):
            # The third member never reads, so its removal shows that the interval has passed.
            wait_until(lambda: state("idle")["generation"] > 1 and len(shares("idle")) == 3)
            wait_until(reader.is_waiting)
            put("idle/config", "max.poll.interval.ms=500\n")
            wait_until(lambda: len(shares("idle")) == 2)
            (partition,) = shares("idle")[name]["idle"]
            append(f"idle/{partition}", b"unread\n")
            wait_until(lambda: committed("idle", "idle", partition) == 1)
        assert_errno("ESTALE", os.read, idle, 100)


def check_manual() -> None:
    for mode in ("next-read", "on-read"):
        make_group(mode, "commit=" + mode)
        for _ in range(2):
            assert_eq(lines(0, 10), cat(mode + "/t@until=end,commit=manual"))
        with stream(mode + "/t@commit=manual,wait=10ms") as fd:
            assert_eq(b"0\n", os.read(fd, 2))
            run(TOPICFS, "reload", MNT)
            assert_eq(lines(AFTER_RELOAD, 10), drain(fd))
            assert_eq(None, committed(mode, "t"))
            put(mode + "/commit", "t 0 4\n")
        assert_eq(lines(4, 10), cat(mode + "/t@until=end"))


def check_transaction() -> None:
    """A transaction can commit the offsets of a group whose streams all commit manually."""
    make_group("tx")
    tx = MNT + "/transactions/tx"
    os.mkdir(tx)
    with stream("tx/t@until=end,commit=manual") as fd, \
            opened(tx + "/control", os.O_RDWR) as control:
        drain(fd)
        me = json.loads(get("tx/members/self"))
        line = f"member={me['member_id']} generation={me['generation']} t 0 3\n".encode()
        os.write(control, b"begin\n")
        with opened(tx + "/offsets/tx", os.O_WRONLY) as offsets:
            os.write(offsets, line)
            os.write(control, b"commit\n")
    assert_eq(3, committed("tx", "t"))


def check_reload() -> None:
    make_group("reload")
    with stream("reload/t@until=end") as fd:
        assert_eq(b"0\n", os.read(fd, 2))
        run(TOPICFS, "reload", MNT)
        assert_eq(lines(AFTER_RELOAD, 10), drain(fd))
    assert_eq(10, committed("reload", "t"))


with Broker("--set", "log.cleaner.backoff.ms=20"):
    make_topic("t")
    append("t/0", lines(0, 10))
    check_bad_names()
    check_topic_named_like_a_format()
    check_ends_at_open()
    # A cluster does not compact new records.
    if "TOPICFS_BINARY" not in os.environ:
        check_gaps()
    check_waits_for_assignment()
    check_backoff()
    check_wait()
    check_idle_member_stays()
    check_transaction()
    check_manual()
    check_reload()
