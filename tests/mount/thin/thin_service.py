#!/usr/bin/env python3
# The broker's service for thin clients: refusals, labels, the extended requests, the facts about a
# caller, and input that a lost connection leaves incomplete.
import os
import re
import select
import struct

import files_wire as w
import thin_files as x
from t import (
    DATA,
    Broker,
    append,
    assert_eq,
    assert_errno,
    assert_errors_line,
    errors_lines,
    make_group,
    make_topic,
    read,
    state,
    topic,
    wait_until,
)


def channel(**how):
    return x.Channel(DATA, **how)


def plain():
    return w.Files(DATA + "/socket", client=1)


def fails(name, call, /, *args, **fields):
    assert_errno(name, lambda: call(*args, **fields))


def refusals():
    c = plain()
    for path in ("cluster/socket", "/cluster//socket", "cluster/verifiers"):
        fails("EPERM", c.ask, w.GET, path)
    fails("EPERM", c.ask, w.OPEN, "groups/g/join", flags=os.O_RDWR, size=1)
    c.ask(w.OPEN, "topics/t/0", flags=os.O_WRONLY | os.O_DIRECTORY)
    fails("EPERM", c.ask, w.WRITE, data=b"x\n", flags=1, uid=7)
    for length in (-4, 5 << 20):
        c = plain()
        c.socket.sendall(struct.pack(">i", length))
        assert_eq(struct.pack(">i", w.HANG_UP), c.exactly(4))
    os.chmod(topic("t"), 0o700)
    fails("EACCES", channel(user=(4001, 4001, [])).open, "topics/t/0")


def names():
    c = channel()
    ino = os.stat(topic("t")).st_ino
    c.ask(w.STAT, "topics/t", thin=x.LOOKUP)
    assert_eq(ino, c.ino)
    assert struct.pack("<QB", ino, 4) + b"t\0" in c.ask(w.LIST, "topics").data
    total, free = struct.unpack("<QQ", c.ask(w.STAT, thin=x.STATFS).data)
    assert total >= free > 0
    fails("EPERM", c.ask, w.CHMOD, "topics/t/0", thin=x.TRUNCATE, pos=0)
    c.ask(w.CHMOD, "topics/t/config", thin=x.TRUNCATE, pos=0)
    fails("EPERM", c.ask, w.CHMOD, "topics/t/0", thin=x.TRUNCATE, pos=1)
    assert_errors_line("pid=100 tid=101 topics/t/0.*truncate")
    c.ask(w.ACCESS, "a/b", thin=x.NOTE, mode=5, extra=b"a note")
    assert_errors_line("EIO .* pid=100 tid=101 a/b.*a note")

    make_topic("old")
    append("old/0", b"kept\n")
    fails("EPERM", c.ask, w.UNLINK, "topics/old/0")
    # The guard against rm -r outlasts the eviction of other labels.
    for process in range(1000, 9300):
        c.ask(w.WAIT, thin=x.INTERRUPT, process=process)
    fails("ENOTEMPTY", channel().ask, w.RMDIR, "topics/old")
    channel(client=2).ask(w.RMDIR, "topics/old")
    entry = "trash/topics/" + c.ask(w.LIST, "trash/topics").data[9:-1].decode()
    for name, target in (("EEXIST", b"topics/t"), ("ENOENT", b"no/new"), ("EBUSY", b"")):
        fails(name, c.ask, w.UNLINK, entry, thin=x.RENAME, extra=target)
    c.ask(w.UNLINK, entry, thin=x.RENAME, extra=b"topics/new")
    assert_eq(b"kept\n", read("new/0"))
    assert_eq(len(read("new/config")), c.ask(w.OPEN, "topics/new/config").value)
    assert_eq((x.REFRESH, x.NEEDS_SIZE), (c.recovery, c.traits))
    c = channel().open("topics/new/all")
    assert_eq(5, c.ask(w.FSTAT, thin=x.SEEK_END).value)
    assert_eq(5, c.ask(w.FSTAT, thin=x.LSEEK, pos=0, mode=os.SEEK_HOLE).value)


def waits():
    c = channel().open("topics/t/0@latest")
    c.send(w.READ, pos=0, size=100)
    c.send(w.WAIT, thin=x.INTERRUPT)
    fails("EINTR", c.receive)
    c.receive()
    c.send(w.WAIT)
    c.send(w.FSTAT, thin=x.POLL, flags=1)
    assert_eq([0, 0], [c.receive().value, c.receive().value])
    c.send(w.WAIT)
    append("t/0", b"two\n")
    assert_eq(1, c.receive().value)
    assert_eq(select.POLLIN, c.ask(w.FSTAT, thin=x.POLL).value)
    assert_eq(b"two\n", c.read())
    c.flags = os.O_NONBLOCK
    fails("EAGAIN", c.read)
    c.send(w.WAIT)


def members():
    c = channel().open("groups/g/topics/t")
    fails("EPERM", c.read, process=7, name=b"tail")
    fails("EPERM", c.read, process=8, name=b"busybox", command=b"tail")
    fails("EINVAL", c.read, process=9, name=b"cat", call=x.CALL_FILLS_PIPE)
    fails("EINVAL", c.read, owner=0, hints=x.SIZE_IS_HIDDEN)
    assert_eq(b"on", c.read(2))
    assert_eq((x.REJOIN, x.NEEDS_SIZE | x.IS_TORN), (c.recovery, c.traits))
    assert_eq(b"e\n", c.read(2))
    assert_eq(x.NEEDS_SIZE, c.traits)
    channel().open("groups/g/members/self")
    fails("ENOENT", channel(client=2).open, "groups/g/members/self")
    fails("ENOENT", channel(process=5).open, "groups/g/members/self")
    c.close()
    wait_until(lambda: not state("g")["members"])
    c = channel().open("groups/g/join", os.O_RDWR)
    c.write(b"topics=")
    c.write(b"t")
    assert_eq((x.REJOIN, x.IS_STREAM, 8), (c.recovery, c.traits, c.held))
    assert c.read()
    assert_eq(0, c.held)
    make_group("ends")
    c = channel().open("groups/ends/topics/t@until=end")
    assert_eq(b"one\ntwo\n", b"".join(iter(c.read, b"")))
    assert c.traits & x.HAS_ENDED


def held_lines():
    c = channel().open("topics/t/config", os.O_WRONLY)
    c.write(b"retention.ms=")
    c.write(b"98765432")
    assert_eq(21, c.held)
    c = c.move(DATA)
    wait_until(lambda: errors_lines("t/config.*21 bytes.*connection has ended"))
    c.write(b"retention.ms=98765432", hints=x.WAS_HELD)
    c.ask(w.FSYNC, thin=x.FLUSH, close=x.CLOSE_DUPLICATE)
    assert b"98765432" not in read("t/config")
    c.write(b"1")
    c.ask(w.FSYNC, thin=x.FLUSH)
    assert b"987654321" in read("t/config")
    for piece in (b"retention.ms=", b"123456789"):
        c.write(piece)
    c.ask(w.CLOSE, process=0)
    assert b"123456789" in read("t/config")
    c.open("topics/t/config", os.O_WRONLY).write(b"retention.ms=")
    c.ask(w.FSYNC, thin=x.FLUSH, close=x.CLOSE_KILLED)
    assert_eq((x.LOST, 0), (c.recovery, c.held))


def transactions():
    channel().ask(w.MKDIR, "transactions/x", mode=0o755)
    control = channel().open("transactions/x/control", os.O_RDWR)
    control.write(b"begin\n")
    assert_eq(x.LOST, control.recovery)
    path = "transactions/x/topics/t/0"
    fails("ESTALE", channel(process=5).open, path, os.O_WRONLY)
    fails("ESTALE", channel(client=2, process=5).open, path, os.O_WRONLY, ancestors=[100])
    with channel(process=5).open(path, os.O_WRONLY, ancestors=[4, 100]) as child:
        child.write(b"whole\nhal")
    wait_until(lambda: errors_lines("3 bytes.*connection has ended"))
    fails("ECANCELED", control.write, b"commit\n")


def tails(broker):
    make_topic("w")
    with plain() as c:
        c.ask(w.OPEN, "topics/w/0", flags=os.O_WRONLY)
        c.ask(w.WRITE, data=b"a\nhalf")
    wait_until(lambda: errors_lines("w/0.*4 bytes.*connection has ended"))
    c = channel().open("topics/w/0", os.O_RDWR)
    c.write(b"b\nsp")
    assert_eq(2, c.held)
    zombie = channel().open("topics/w/producers/p", os.O_WRONLY)
    fenced = channel().open("topics/w/producers/q", os.O_WRONLY)
    append("w/producers/q", b"")
    broker.restart()
    fails("ESTALE", fenced.move(DATA).write, b"zombie\n")
    c = c.move(DATA)
    fails("ESTALE", c.read)  # The acknowledgement of "b" was not read.
    c.write(b"sp", hints=x.WAS_HELD)
    c.write(b"lit")
    c.ask(w.CLOSE)
    successor = channel().open(zombie.path, os.O_WRONLY)
    fails("ESTALE", zombie.move(DATA).write, b"zombie\n")
    successor.move(DATA).write(b"c\n")
    assert_eq(b"a\nb\nsplit\nc\n", read("w/0"))
    c.open("topics/w/0.json", os.O_WRONLY | os.O_APPEND)
    fails("EINVAL", c.write, b'nonsense\n{"val')
    assert_eq(x.LOST, c.recovery)


def queued_memory():
    def used():
        return int(re.search(rb'memory_used_bytes{use="requests"} (\d+)', read("../metrics"))[1])

    with channel().open("topics/t/0@latest") as c:
        c.send(w.READ, size=100, pos=0)
        c.send(w.WRITE, data=bytes(100000), pos=0)
        channel().ask(w.STAT, "topics")
        wait_until(lambda: used() >= 100000)
    wait_until(lambda: used() < 100000)


def compaction():
    """A half-read line is not joined with the next one."""
    make_topic("c", 1, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0")
    append("c/by-key/a", b"replaced\n")
    append("c/by-key/b", b"kept\n")
    files = [channel().open("topics/c/" + name) for name in ("0", "0@0")]
    for c in files:
        assert_eq(b"rep", c.read(3))
        c.close()

    def is_compacted():
        append("c/by-key/a", b"newer\n")
        return read("c/0").startswith(b"kept\n")
    wait_until(is_compacted, 20)
    for c in files:
        moved = c.move(DATA)
        fails("ESTALE", moved.read)
        assert_eq(b"kept\n", moved.read(5))


with Broker("--set", "log.cleaner.backoff.ms=50") as running:
    make_topic("t")
    make_group("g")
    append("t/0", b"one\n")
    refusals()
    names()
    waits()
    members()
    held_lines()
    transactions()
    compaction()
    queued_memory()
    tails(running)
