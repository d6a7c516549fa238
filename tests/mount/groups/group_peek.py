#!/usr/bin/env python3
# flags: remote thin
# `peek` returns the backlog of a group or a queue, and changes nothing.
from queues import *


def peek(name: str, file: str = "t@peek") -> bytes:
    with open(group(f"{name}/topics/{file}"), "rb") as f:
        return f.read()


def check_group() -> None:
    make_group("g", "max.deliveries=2")
    before = get("g/state"), get("g/lag")
    for _ in range(3):
        assert_eq(b"a\nb\nc\nd\ne\n", peek("g"))
    with opened(group("g/topics/t@peek"), os.O_RDONLY) as fd:
        assert_eq(b"a", os.read(fd, 1))
        assert_eq(before, (get("g/state"), get("g/lag")))
    put("g/commit", "t 0 3\n")
    with opened(group("g/topics/t"), os.O_RDONLY):
        for suffix in ("json", "jsonl"):
            found = map(json.loads, peek("g", "t@peek." + suffix).splitlines())
            assert_eq([(0, 3), (2, 0)], [(r["partition"], r["offset"]) for r in found])
    assert_eq(b"e\n", run("tail", "-n", "1", group("g/topics/t@peek")))
    make_group("new", "auto.offset.reset=latest")
    assert_eq((b"", []), (peek("new"), os.listdir(group("new/offsets"))))
    for name in ("t@peek,take=1", "t@wait=1s,peek", "t@peek=1", "t@peek.msg", "missing@peek"):
        assert_errno("ENOENT", peek, "g", name)
        assert_errors_line(re.escape(name))


def check_queue() -> None:
    make_queue("q", "max.deliveries=2")
    for _ in range(3):
        assert_eq(b"a\nb\nc\nd\ne\n", peek("q"))
    with Worker("q", request="partitions=0 records=3") as w:
        a, b, c = w.read()
    assert_eq(1, a["deliveries"])
    ack("q", "accept", b)
    ack("q", "release", c, "delay.ms=1h")
    assert_eq(b"a\nc\nd\ne\n", peek("q"))
    loop = 'while read -r line; do printf %s "$line"; done <"$0"'
    assert_eq(b"acde", run("bash", "-c", loop, group("q/topics/t@peek")))
    append("../cluster/control", b"delete-records t 0 3\n")
    wait_until(lambda: peek("q") == b"d\ne\n")


def check_reload() -> None:
    """The file continues inside a record, and ends although the topic grows."""
    make_topic("long")
    text = b"".join(b"%09d\n" % n for n in range(50000))
    append("long/0", text)
    with open(group("g/topics/long@peek"), "rb") as f:
        first = f.read(200005)
        run(TOPICFS, "reload", MNT)
        append("long/0", b"later\n")
        if IS_THIN:
            assert_errno("ESTALE", f.read)
        else:
            assert first + f.read() == text


def check_access() -> None:
    def as_other() -> bytes:
        os.setgroups([])
        os.setresgid(4711, 4711, 4711)
        os.setresuid(4711, 4711, 4711)
        return peek("g")

    def is_allowed() -> bool:
        try:
            assert_eq(b"d\ne\n", Child(as_other).result())
        except PermissionError:
            return False
        return True

    os.chmod(group("g"), 0o755)
    assert is_allowed()
    os.chmod(topic("t"), 0o700)
    wait_until(lambda: not is_allowed())
    append("../cluster/acls", b"allow User:4711 read topic t\n")
    wait_until(is_allowed)
    append("../cluster/acls", b"deny User:4711 read group g\n")
    wait_until(lambda: not is_allowed())


with Broker():
    make_topic("t", 3)
    append("t/0", b"a\nb\nc\nd\n")
    append("t/2", b"e\n")
    check_group()
    check_queue()
    check_reload()
    if not os.geteuid() and not IS_THIN:
        check_access()
