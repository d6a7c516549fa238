#!/usr/bin/env python3
# flags: follower remote thin
# With the default commit=shell, only the one-byte reads of a shell consume a group or a queue. A
# program that reads ahead fails before its first record, unless the name says how it commits.
from t import *

CNT = 30
LINES = [b"job %d\n" % i for i in range(CNT)]
SHELLS = ("bash",), ("dash",), ("busybox", "sh")
READ_AHEAD = ('cat "$1"', 'busybox cat "$1"', 'head -n 3 "$1"', 'grep -x "job 5" "$1"', 'tail "$1"',
              'sed 1q "$1"', 'cp "$1" /dev/null', 'cat "$1.json"', 'cat "$1.msg"',
              'cat "$1@until=end"')
STOPS_AT_5 = 'while read -r job; do [ "$job" != "job 5" ] || kill -9 $$; echo "$job"; done <"$1"'


def new_stream(mode: str, topic_name: str = "t") -> str:
    name = f"g{len(os.listdir(MNT + '/groups'))}"
    os.mkdir(group(name))
    put(name + "/config", mode + "\nredelivery.backoff.ms=0\n")
    return group(f"{name}/topics/{topic_name}")


def assert_left(stream: str, first: int) -> None:
    wanted = b"".join(LINES[first:])
    wait_until(lambda: run("cat", stream + "@peek") == wanted, what=f"the backlog from {first}")


def read_bytes(fd: int, cnt: int) -> bytes:
    return b"".join(os.read(fd, 1) for _ in range(cnt))


def check_read_ahead(mode: str) -> None:
    stream = new_stream(mode)
    for command in READ_AHEAD:
        status, out = run("bash", "-c", command, "-", stream, status=None)
        assert status and not out, (command, status, out)
    assert_errors_line(r"EPERM .*topics/t.*@peek.*@commit=next-read")
    assert_left(stream, 0)
    # A command inside the loop cannot take records from its standard input.
    loop = 'while read -r job; do echo "$job"; ! cat || exit; done <"$1@until=end"'
    assert_eq(b"".join(LINES), run("bash", "-c", loop, "-", stream))
    assert_left(stream, CNT)


def check_shells(mode: str) -> None:
    for shell in SHELLS:
        for suffix in "", "@commit=next-read":
            stream = new_stream(mode)
            assert_eq((-9, b"".join(LINES[:5])),
                      run(*shell, "-c", STOPS_AT_5, "-", stream + suffix, status=None), shell[0])
            assert_left(stream, 5)


def check_bytes(mode: str) -> None:
    stream = new_stream(mode)
    with opened(stream, os.O_RDONLY) as fd:
        assert_errno("ESPIPE", os.lseek, fd, 0, os.SEEK_CUR)
        assert_eq(b"job 0\njo", read_bytes(fd, 8))
        assert_errno("EPERM", os.read, fd, 4096)
        assert select.select([fd], [], [], 10)[0]
        assert_eq(b"b 1\n", read_bytes(fd, 4))
    assert_left(stream, 1)
    with opened(new_stream(mode, "long") + "@until=end", os.O_RDONLY) as fd:
        assert_eq(read("long/0"), read_bytes(fd, len(read("long/0")) + 1))
    with open(new_stream(mode) + ".json", "rb", buffering=0) as f:
        assert_eq(["job 0", "job 1"], [json.loads(f.readline())["value"] for _ in range(2)])


def check_poll(mode: str) -> None:
    """An edge-triggered poller that last polled inside a record is woken for the next record."""
    name = f"polled{len(mode)}"
    make_topic(name)
    append(name + "/0", b"one\n")
    with opened(new_stream(mode, name), os.O_RDONLY) as fd, select.epoll() as poller:
        assert_eq(b"o", os.read(fd, 1))
        poller.register(fd, select.EPOLLIN | select.EPOLLET)
        assert poller.poll(10)
        assert_eq(b"ne\n", read_bytes(fd, 3))
        assert_eq([], poller.poll(0))
        append(name + "/0", b"two\n")
        assert poller.poll(10)


def check_named_modes(mode: str) -> None:
    for name, first in ("manual", 0), ("next-read", 1), ("on-read", 2):
        stream = new_stream(mode)
        with opened(f"{stream}@commit={name}", os.O_RDONLY) as fd:
            assert_eq(LINES[:2], [os.read(fd, len(LINES[0])) for _ in range(2)])
        assert_left(stream, first)
    assert_eq(1, run("tail", stream + "@commit=next-read,until=end", status=None)[0])
    stream = new_stream(mode + "\ncommit=next-read")
    assert_eq(1, run("cat", stream + "@commit=shell", status=None)[0])
    assert_eq(b"".join(LINES), run("cat", stream + "@until=end"))
    assert_left(stream, CNT)


with Broker():
    make_topic("t")
    append("t/0", b"".join(LINES))
    make_topic("long")
    # Other mounts fetch the second record in two pieces.
    append("long/0", b"\n" + b"0123456" * 9400 + b"\nlast\n")
    for each in "mode=queue", "# a consumer group":
        for check in check_read_ahead, check_shells, check_bytes, check_poll, check_named_modes:
            check(each)
    assert "commit=shell\n" in get("g0/config")
    for value, wanted in ("next-read", "next-read"), ("", "shell"):
        put("g0/config", f"commit={value}\n")
        assert f"commit={wanted}\n" in get("g0/config")
    if "TOPICFS_FOLLOWER" not in os.environ:
        path = os.path.relpath(new_stream("#"), MNT)
        assert_eq((1, b""), run(TOPICFS, "file", DATA, "cat", path, status=None))
        assert_eq(b"".join(LINES),
                  run(TOPICFS, "file", DATA, "cat", path + "@commit=next-read,until=end"))
