#!/usr/bin/env python3
# Every file that carries records counts against the byte rates. A call over the rate waits, delays
# no other user, can be interrupted without an effect, survives a reload, and loses nothing.
import mmap

from quotas import *

PRODUCE, CONSUME = "producer_byte_rate", "consumer_byte_rate"
LINE = b"x" * 4999 + b"\n"


def check_file():
    path = MNT + "/cluster/quotas"
    set_quotas("\ufeffuser=* partitions=7\r", "", r"client-id=a\ b consumer_byte_rate=5")
    listed = "client-id=a\\ b consumer_byte_rate=5\nuser=* partitions=7\n"
    assert_eq(listed, text_of(path))
    assert_errno("EINVAL", set_quotas, "user=1 connections=1", "user=1 request_percentage=50")
    assert_errors_line('line 2: unsupported quota "request_percentage"')
    assert_errno("ENOENT", set_quotas, "remove user=* connections")
    assert_errno("EACCES", as_user, ANNA, set_quotas, "remove user=*")
    assert_eq(listed, text_of(path))
    assert_eq(({"partitions": {"limit": 7, "used": 0}}, {}), (usage(ANNA), usage(0)))
    set_quotas(*("remove " + line for line in listed.splitlines()))
    assert_eq("", text_of(path))
    # An account of this host needs no entry in cluster/users first.
    set_quotas("user=root connections=9")
    assert_eq(9, usage(0)["connections"]["limit"])
    set_quotas("remove user=root")


def check_paced(key, what, call, *args):
    """`call` transfers some bytes and returns their number."""
    set_quotas(f"user={ANNA} {key}=1")
    size = as_user(ANNA, call, *args)
    assert_eq(True, size >= len(LINE) - 1, what)
    assert_counted(ANNA, key, size, what)
    before = throttled(key)
    with start_as(ANNA, call, *args) as second:
        wait_until(lambda: throttled(key) > before, what=f"{what} waits")
        assert_eq(True, as_user(BOB, call, *args) > 0, what)
        set_quotas(f"remove user={ANNA}")
        assert_eq(True, second.result() > 0, what)


def transact(data):
    name = f"{MNT}/transactions/of{os.getpid()}"
    os.mkdir(name)
    with opened(name + "/control", os.O_RDWR) as control:
        os.write(control, b"begin")
        size = write_to(name + "/topics/t/0", data)
        os.write(control, b"commit")
    return size


def produce_as_own(data):
    return write_to(topic(f"t/producers/of{os.getpid()}"), data, os.O_CREAT)


def read_once(path, flags=0, request=b""):
    with opened(path, flags | (os.O_RDWR if request else os.O_RDONLY)) as fd:
        if request:
            os.write(fd, request)
        return len(os.read(fd, 8192))


def read_sized(path):
    with opened(path, os.O_RDONLY) as fd:
        os.fstat(fd)
        return len(os.pread(fd, 8192, 100))


def read_mapped(path):
    with opened(path, os.O_RDONLY) as fd, mmap.mmap(fd, 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as m:
        return len(m[:])


def read_group(name):
    os.mkdir(group(f"of{os.getpid()}"))
    return read_once(group(f"of{os.getpid()}/topics/{name}"))


def check_writes():
    for name in ("0", "all", "0.msg", "by-key/k", "after/1s"):
        check_paced(PRODUCE, name, write_to, topic("t/" + name), LINE)
    check_paced(PRODUCE, "json", write_to, topic("t/0.json"), b'{"value":"%s"}\n' % LINE[:-1])
    check_paced(PRODUCE, "O_NONBLOCK", write_to, topic("t/0"), LINE, os.O_NONBLOCK | os.O_SYNC)
    check_paced(PRODUCE, "producers", produce_as_own, LINE)
    check_paced(PRODUCE, "transactions", transact, LINE)
    assert_eq(27, len(records("t/0@0...json")))


def check_reads():
    for name in ("0", "all", "0@0", "0@0.json", "0@0.msg", "0@0..9", "0@0..9.json", "0@0.batch"):
        check_paced(CONSUME, name, read_once, topic("t/" + name), os.O_NONBLOCK)
    for name in ("0@0..9", "0@0..9.json"):
        check_paced(CONSUME, "sized " + name, read_sized, topic("t/" + name))
    for name in ("t@commit=next-read", "t@commit=next-read.json"):
        check_paced(CONSUME, "group " + name, read_group, name)
    make_topic("m")
    append("m/0", LINE)
    check_paced(CONSUME, "mmap", read_mapped, topic("m/0"))
    make_group("q", "mode=queue")
    check_paced(CONSUME, "queue", read_once, group("q/topics/t"))
    check_paced(CONSUME, "receive", read_once, group("q/receive"), 0, b"topic=t")
    # The leases of a file with take= are running, so only its first read waits.
    check_paced(CONSUME, "take", lambda: len(run("cat", group("q/topics/t@take=1"))))


def interrupted_write():
    def on_signal(number, frame):
        raise InterruptedError(errno.EINTR, "interrupted")
    signal.signal(signal.SIGUSR1, on_signal)
    write_to(topic("w/0"), b"interrupted\n")


def check_waiting():
    make_topic("w")
    set_quotas(f"user=* {PRODUCE}=1")
    as_user(ANNA, write_to, topic("w/0"), LINE)
    with start_as(ANNA, interrupted_write) as writer:
        wait_until(writer.is_waiting)
        writer.kill(signal.SIGUSR1)
        assert_errno("EINTR", writer.result)
    with start_as(ANNA, write_to, topic("w/0"), b"late\n") as writer:
        wait_until(writer.is_waiting)
        append("w/0", b"root\n" * 100)
        append("w/0", b"root\n")
        run(TOPICFS, "reload", MNT, cwd="/")
        assert_eq(5, writer.result())
    assert_eq(LINE + b"root\n" * 101 + b"late\n", read("w/0"))
    # Time alone ends a wait too.
    set_quotas(f"user=* {PRODUCE}=20000")
    for _ in range(3):
        as_user(ANNA, write_to, topic("w/0"), LINE)


prepare_users()
with Broker():
    make_topic("t")
    check_file()
    check_writes()
    check_reads()
    check_waiting()
