#!/usr/bin/env python3
# flags: timeout=120
"""The open files of a thin mount continue when its gateway or its broker dies.

thin_failover_spread.py runs this file as the module `spread`.
"""

import contextlib
import errno
import json
import os
import select
import signal

from t import CASE_DIR, Child, assert_eq, assert_errno, is_stopped, sleep_in_mount, wait_until
from thin import Gateway, ThinMount
from three import Cluster
from watchers import Watcher

APPEND = os.O_WRONLY | os.O_APPEND
descriptors = []


def open_file(name, flags=os.O_RDONLY):
    descriptors.append(os.open(mount.path(name), flags))
    return descriptors[-1]


def close_files():
    while descriptors:
        with contextlib.suppress(OSError):
            os.close(descriptors.pop())


def make_topic(name, records=b""):
    os.mkdir(mount.path("topics/" + name))
    cluster.converge()
    cluster.wait_in_sync(name)
    mount.append(f"topics/{name}/0", records)
    return f"topics/{name}/"


def wait_for(name, wanted):
    wait_until(lambda: mount.read(name) == wanted, 30, name)


# Each of these generators prepares its files, yields for the fault, and then checks them.


def readers(name):
    path = make_topic(name, b"one\ntwo\n")
    wanted = {f: mount.read(path + f) for f in ("0", "all", "0.json")}
    wanted["all@-2.json"] = mount.read(path + "all.json")
    files = {f: open_file(path + f) for f in wanted}
    starts = {f: os.read(fd, 5) for f, fd in files.items()}
    latest, text = open_file(path + "0@latest"), open_file(path + "config")
    os.read(text, 5)
    watcher = Watcher(mount.path(path + "0"))
    with select.epoll() as poller:
        poller.register(latest, select.EPOLLIN | select.EPOLLET)
        yield
        assert_eq(wanted, {f: starts[f] + os.read(fd, 9999) for f, fd in files.items()})
        mount.append(path + "0", b"three\n")
        assert poller.poll(30)
    assert_eq(b"three\n", os.read(latest, 99))
    watcher.wait()
    watcher.close()
    assert_errno("ESTALE", os.read, text, 5)
    assert_eq(mount.read(path + "config"), os.pread(text, 99999, 0))


def read_ahead(name):
    text, size = b"".join(b"%099d\n" % n for n in range(5000)), 65536
    fd = open_file(make_topic(name, text) + "0")
    start = os.read(fd, size) + os.read(fd, size)
    assert select.select([fd], [], [], 0)[0], "the broker has reached the end, but the reader not"
    yield
    assert_eq(text, start + b"".join(iter(lambda: os.read(fd, size), b"")))


def split_lines(name):
    path = make_topic(name)
    data, config = open_file(path + "0", APPEND), open_file(path + "config", APPEND)
    unended = os.open(mount.path(path + "0"), APPEND)
    for fd, piece in ((data, b"one\nha"), (data, b"lf"), (config, b"retention.ms="),
                      (config, b"6"), (unended, b"last")):
        os.write(fd, piece)
    yield
    os.write(data, b" and half\n")
    os.write(config, b"00000000\n")
    os.close(unended)
    wait_for(path + "0", b"one\nhalf and half\nlast\n")
    assert b"retention.ms=600000000\n" in mount.read(path + "config")
    assert_errno("EHOSTUNREACH", os.fsync, data)
    os.fsync(data)


def producer(name):
    path = make_topic(name)
    fd = open_file(path + "producers/p", APPEND)
    os.write(fd, b"one\ntw")
    yield
    os.write(fd, b"o\n")
    os.fsync(fd)
    wait_for(path + "0", b"one\ntwo\n")


def members(name):
    make_topic(name, b"one\ntwo\nsix\n")
    whole, torn, queue = (f"groups/{name}-{kind}/" for kind in ("whole", "torn", "queue"))
    for group in whole, torn, queue:
        mount.make_group(os.path.basename(group[:-1]))
    mount.append(queue + "config", b"mode=queue\n")
    cluster.converge()
    first, second = (open_file(f"{group}topics/{name}") for group in (whole, torn))
    assert_eq([b"one\n", b"two\n", b"on"], [os.read(first, 4), os.read(first, 4),
                                            os.read(second, 2)])
    wait_for(f"{whole}offsets/{name}/0", b"1\n")
    receive = open_file(queue + "receive", os.O_RDWR)
    os.write(receive, f"topic={name} lease.ms=600000\n".encode())
    assert_eq("one", json.loads(os.read(receive, 9999))["value"])
    yield
    assert_eq(b"six\n", os.read(first, 4))
    assert_eq([b"e\n", b"two\n"], [os.read(second, 2), os.read(second, 4)])
    assert_eq("two", json.loads(os.read(receive, 9999))["value"])


def seeked_member(name):
    make_topic(name, b"one\ntwo\n")
    mount.make_group(name)
    cluster.converge(name)
    fd = open_file(f"groups/{name}/topics/{name}")
    assert_eq(b"one\ntwo\n", os.read(fd, 99))
    os.lseek(fd, 4, os.SEEK_SET)
    assert_eq(b"tw", os.read(fd, 2))
    yield
    assert_eq(b"o\n", os.read(fd, 99))


def transaction(name):
    path, directory = make_topic(name), f"transactions/{name}/"

    def begin(record):
        control = open_file(directory + "control", os.O_RDWR)
        os.write(control, b"begin\n")
        mount.append(directory + path + "0", record)
        return control

    os.mkdir(mount.path(directory))
    lost = begin(b"aborted\n")
    yield
    assert_errno("ECONNABORTED", os.write, lost, b"commit\n")
    assert b"ECONNABORTED" in mount.read("errors")
    os.write(begin(b"committed\n"), b"commit\n")
    wait_for(path + "0", b"committed\n")


def recursive_remove(name):
    path = mount.path(make_topic(name))
    assert_errno("EPERM", os.unlink, path + "0")
    yield
    assert_errno("ENOTEMPTY", os.rmdir, path)
    Child(os.rmdir, path).result(30)


def survive(fault):
    checks = [check(f"{fault.__name__}-{check.__name__}")
              for check in (recursive_remove, readers, read_ahead, split_lines, producer, members,
                            seeked_member, transaction)]
    # The guard against rm -r lasts for a minute, so it is prepared last and checked first.
    for check in reversed(checks):
        next(check)
    cluster.converge()
    fault()
    # The mount has noticed the loss when this returns, so no write has an unknown outcome.
    os.statvfs(mount.mnt)
    for check in checks:
        next(check, None)
    close_files()


def current_broker():
    """Each broker has its own `errors`."""
    name = os.urandom(8).hex()
    assert_errno("EPERM", os.mkdir, mount.path("cluster/" + name))
    return next(node.number for node in cluster if name.encode() in node.read("errors"))


def kill_gateway():
    gateway = gateways[current_broker()]
    gateway.kill()
    gateway.start()


def kill_broker():
    cluster[current_broker()].kill()


def reload_under_load():
    """A reload leaves no outcome unknown."""
    path, stop = make_topic("reloaded") + "0", CASE_DIR + "/stop"

    def write_pieces():
        fd, cnt = open_file(path, APPEND), 0
        while not os.path.exists(stop):
            os.write(fd, b"%d" % cnt)
            os.write(fd, b".\n")
            cnt += 1
        return cnt

    with Child(write_pieces) as writer:
        wait_until(lambda: mount.read(path))
        cluster[current_broker()].reload()
        os.mkdir(stop)
        wait_for(path, b"".join(b"%d.\n" % n for n in range(writer.result(60))))


def blocked(call, *args):
    child = Child(call, *args)
    wait_until(lambda: sleep_in_mount(child.pid))
    return child


def on_signal(*_):
    raise InterruptedError(errno.EINTR, "interrupted")


def unanswered_calls():
    path = make_topic("unanswered")
    whole, torn, signaled = (open_file(path + "0", APPEND) for _ in range(3))
    resumable = open_file(path + "producers/p", APPEND)
    fenced = open_file(path + "producers/fenced", APPEND)
    split = open_file(make_topic("split") + "0", APPEND)
    os.write(split, b"\n" * 256)  # like the first piece of a writev()
    streams = [open_file(path + "0@latest") for _ in range(2)]
    gateway = gateways[current_broker()]
    signal.signal(signal.SIGUSR1, on_signal)
    gateway.process.send_signal(signal.SIGSTOP)
    wait_until(lambda: is_stopped(gateway.process.pid))
    writers = [blocked(os.write, fd, data) for fd, data in
               ((whole, b"lost\n"), (torn, b"lo"), (fenced, b"lost\n"), (split, b"piece\n"),
                (resumable, b"resent\n"))]
    reader = blocked(os.read, streams[0], 7)
    interrupted = [blocked(os.read, streams[1], 7), blocked(os.stat, mount.path(path))]
    # With this handler, Python would repeat the write after EINTR.
    signal.signal(signal.SIGUSR1, lambda *_: None)
    interrupted.append(blocked(os.write, signaled, b"lost\n"))
    for child in interrupted:
        child.kill(signal.SIGUSR1)
    for child in interrupted:
        assert select.select([child.pipe], [], [], 15)[0], "a signal must end the call"
    cluster[1].append(path + "producers/fenced", b"")
    gateway.kill()
    for child, error in zip(interrupted, ("EINTR", "EINTR", "EHOSTUNREACH"), strict=True):
        assert_errno(error, child.result, 30)
    for child in writers[:-1]:
        assert_errno("EHOSTUNREACH", child.result, 30)
    assert_eq((7, b"resent\n"), (writers[-1].result(30), reader.result(30)))
    assert_errno("ECONNABORTED", os.write, torn, b"st\n")
    assert_errno("EHOSTUNREACH", os.write, split, b"piece\n")
    os.write(split, b"piece\n")
    os.write(whole, b"next\n")
    wait_for(path + "0", b"resent\nnext\n")
    close_files()
    gateway.start()


with Cluster("--set", "offsets.topic.num.partitions=3") as cluster, contextlib.ExitStack() as stack:
    gateways = {node.number: stack.enter_context(Gateway(data=node.data)) for node in cluster}
    if __name__ == "spread":
        cluster[1].append("cluster/control", b"spread\n")
        wait_until(lambda: b"spread" not in cluster[1].read("cluster/control"), 60)
        cluster.converge()
    with ThinMount("thin", ",".join(gateway.url for gateway in gateways.values())) as mount:
        reload_under_load()
        survive(kill_gateway)
        unanswered_calls()
        survive(kill_broker)
