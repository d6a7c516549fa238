#!/usr/bin/env python3
# flags: follower remote thin
# A queue's file with take= leases records at its first read and then ends. The leases outlive the
# file. A queue's stream also accepts until=end, wait= and commit=manual.
from queues import *


def path(options: str) -> str:
    return group("q/topics/t@" + options)


def drain(fd: int, size: int = 4096) -> bytes:
    return b"".join(iter(lambda: os.read(fd, size), b""))


def cat(options: str, size: int = 4096) -> bytes:
    with opened(path(options), os.O_RDONLY | os.O_NONBLOCK) as fd:
        return drain(fd, size)


def take(options: str, size: int = 4096) -> list[dict]:
    return [json.loads(line) for line in cat(options, size).splitlines()]


def add(cnt: int) -> None:
    append("t/0", b"".join(b"%d\n" % n for n in range(cnt)))


def accept(jobs: list[dict]) -> None:
    put("q/ack", "".join(f"accept t {j['partition']} {j['offset']} lease={j['lease']}\n"
                         for j in jobs))


def check_leases_at_first_read() -> None:
    assert_eq([], take("take=10"))
    add(300)
    append("t/1", b"other\n")
    os.stat(path("take=10"))
    with opened(path("take=10"), os.O_RDONLY) as fd:
        os.fstat(fd)
        assert_eq([fd], select.select([fd], [], [], 10)[0])
    assert_eq({"available": 301}, depth("q"))
    # The size of the reads does not matter.
    jobs = take("take=3", 1)
    assert_eq(3, len(jobs))
    jobs += take("take=65536.jsonl")
    assert_eq({"leased": 301}, depth("q"))
    assert_eq({}, shares("q"))
    assert_eq([], take("take=1,wait=10ms"))
    accept(jobs)
    assert_eq({}, depth("q"))


def check_stays_empty() -> None:
    with opened(path("take=1"), os.O_RDONLY) as fd:
        assert_eq(b"", os.read(fd, 4096))
        add(1)
        assert_eq(b"", os.read(fd, 4096))
    accept(take("take=1"))


def check_expiry() -> None:
    add(1)
    (job,) = take("take=1,lease=50ms")
    (again,) = take("take=1,wait=1h")
    assert_eq((job["offset"], 2), (again["offset"], again["deliveries"]))
    assert_errno("ESTALE", ack, "q", "accept", job)
    accept([again])


def check_shells() -> None:
    for shell in ("bash", "dash"):
        add(100)
        text = run(shell, "-c", 'while read -r job; do echo "$job"; done <"$0"', path("take=100"))
        accept([json.loads(line) for line in text.splitlines()])
        assert_eq({}, depth("q"))


def check_interrupt_and_reload() -> None:
    with Child(take, "take=5,wait=1h") as worker:
        wait_until(worker.is_waiting)
    with Child(take, "take=5,wait=1h") as worker:
        wait_until(worker.is_waiting)
        run(TOPICFS, "reload", MNT)
        add(1)
        jobs = worker.result()
    assert_eq([1], [job["deliveries"] for job in jobs])
    add(4)
    with opened(path("take=2"), os.O_RDONLY) as fd:
        jobs += [json.loads(line) for line in os.read(fd, 4096).splitlines()]
        run(TOPICFS, "reload", MNT)
        if IS_THIN:
            assert_errno("ECONNABORTED", os.read, fd, 4096)
        else:
            assert_eq(b"", os.read(fd, 4096))
    assert_eq({"available": 2, "leased": 3}, depth("q"))
    accept(jobs + take("take=9"))


def check_streams() -> None:
    add(3)
    with opened(path("until=end,commit=manual"), os.O_RDONLY) as fd:
        assert_eq(b"0\n1\n2\n", drain(fd))
        assert_eq({"leased": 3}, depth("q"))
    append("t/after/1h", b"later\n")
    assert_eq(b"0\n1\n2\n", cat("until=end"))
    with opened(path("wait=10ms"), os.O_RDONLY) as fd:
        assert_eq(b"", drain(fd))
        add(2)
        assert_eq(b"0\n1\n", drain(fd))
    assert_eq({"delayed": 1}, depth("q"))


def check_errors() -> None:
    assert_errno("ENOENT", cat, "take=1.lines")
    assert_errors_line(r"take=1\.lines: .*lease token")
    assert_errno("ENOENT", os.open, group("q/topics/missing@take=1"), os.O_RDONLY)
    os.chmod(topic("t"), 0o700)

    def as_stranger() -> None:
        os.setgid(1001)
        os.setuid(1001)
        assert_errno("EACCES", cat, "take=1")

    os.chmod(group("q"), 0o777)
    if not IS_THIN:
        Child(as_stranger).result()


with Broker():
    make_topic("t", 2)
    make_queue("q")
    check_leases_at_first_read()
    check_stays_empty()
    check_expiry()
    check_shells()
    check_interrupt_and_reload()
    check_streams()
    check_errors()
