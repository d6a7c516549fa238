#!/usr/bin/env python3
# A thin mount's readers and writers continue on any broker of a cluster, with or without a replica.
# A damaged state is rejected or harmless.
import contextlib
import itertools
import json
import os
import struct
import time

import files_wire as w
import thin_files as x
from t import assert_eq, assert_errno, wait_until
from three import Cluster

NOW = int(time.time() * 1000)
READERS = ["t/0", "t/0@5", "t/0@-70..", "t/0@3..90.json", "t/all", "t/all.json", "t/all.jsonl",
           "t/all@-100.json", "t/all@-90..-10", "t/all@-1h", "t/1.msg", "t/all@earliest.msg",
           f"t/0@earliest..t{NOW + 3600000}", "k/keys/a/all", "k/keys/b/all@-30.json",
           "k/keys/c/all@earliest", "k/keys/a/value.json"]


def start(name, flags=os.O_RDONLY):
    return x.Channel(next(brokers)).open("topics/" + name, flags)


def move(c, state=None):
    return c.move(next(brokers), state)


def put(path, data):
    with w.Files(cluster[1].data + "/socket") as files:
        files.ask(w.PUT, path, data)


def create(name, settings=""):
    put("cluster/control", f"create {name} {settings}\n".encode())
    wait_until(lambda: all(os.path.isdir(n.path("topics/" + name)) for n in cluster))


def lines(prefix, cnt):
    return "".join(f"{prefix}-{i}-{'.' * (i % 40)}\n" for i in range(cnt)).encode()


def rest(c):
    c.flags = os.O_NONBLOCK
    data = b""
    with contextlib.suppress(BlockingIOError):
        while more := c.read():
            data += more
    return data


def readers():
    for name, is_sized in itertools.product(READERS, (False, True)):
        wanted, c, got = rest(start(name)), start(name), b""
        size = c.ask(w.FSTAT).value if is_sized else 0
        for step in (7, 50, 300):
            c = move(c)
            got += c.read(100 if name.endswith("msg") else step)
        c = move(c)
        if not name.endswith("msg"):
            c.pos -= 5
            got = got[:-5]
        assert wanted
        assert_eq(wanted, got + rest(c), name)
        if is_sized:
            assert_eq(size, move(c).ask(w.FSTAT).value, name)
    c = start("t/0.batch")
    c.ask(w.FSTAT)
    assert_eq(rest(start("t/0.batch")), c.read(30) + rest(move(c)))


def damaged_states():
    for name in ("t/0@-70..", "t/all", "t/all@-5.msg", "k/keys/a/all", "k/keys/a/value"):
        c = start(name, os.O_NONBLOCK)
        c.ask(w.FSTAT)
        c.read(100)
        for state in (b"", c.state[:-1], c.state + b"\0", b"\2" + c.state[1:]):
            assert_errno("EBADMSG", move, c, state)
        for pos, bit in itertools.product(range(len(c.state)), (1, 0x80)):
            state = bytearray(c.state)
            state[pos] ^= bit
            try:
                with move(c, bytes(state)) as other:
                    other.read()
                    other.ask(w.FSTAT, name=b"tail", process=7)
            except OSError as e:
                assert not isinstance(e, (TimeoutError, ConnectionError)), (name, pos, e)


def changes():
    """The topic changes between the two opens."""
    latest, fixed, tail = start("t/all@latest"), start("t/all"), start("t/all")
    key, value = start("k/keys/b/all@latest"), start("k/keys/b/value")
    before, old_value = rest(tail), rest(start("k/keys/b/value"))
    tail.ask(w.FSTAT)
    put("topics/t/config", b"num.partitions=3\n")
    wait_until(lambda: all(os.path.exists(n.path("topics/t/2")) for n in cluster))
    put("topics/t/2", b"new\n")
    put("topics/k/keys/b/all", b"new\n")
    assert_eq(b"new\n", move(latest).read())
    assert_eq(before, rest(move(fixed)))
    tail = move(tail)
    assert_eq(len(before) + 4, tail.ask(w.FSTAT).value)
    assert_eq(b"new\n", tail.read(2) + move(tail).read())
    assert_eq(old_value, rest(move(value)))
    key = move(key)
    assert_eq(b"new\n", key.read())
    key.send(w.READ, pos=key.pos, size=100)
    put("topics/k/keys/b/all", b"woken\n")
    assert_eq(b"woken\n", key.receive().data)

    # After the third record, the span is no longer one run of bytes.
    create("times")
    for text, ms in (("early", NOW - 9), ("late", NOW), ("again", NOW - 8)):
        cluster.converge("times")
        span = start(f"times/0@earliest..t{NOW}")
        put("topics/times/0.json", json.dumps({"value": text, "timestamp": ms}).encode() + b"\n")
    assert_eq(b"early\n", span.read(2) + rest(move(span)))
    os.rmdir(cluster[1].path("topics/times"))
    create("times")
    assert_errno("ESTALE", span.move, cluster[1].data)


def writers():
    create("w")
    for name in ("w/0", "k/keys/account/all"):
        c = start(name + "@0", os.O_WRONLY)
        for _ in cluster:
            c.write(b"x\n")
            c = move(c)
            c.write(b"half\n")
        assert_eq(b"x\nhalf\n" * 3, rest(start(name)))
        put("topics/" + name, b"rival\n")
        assert_errno("EEXIST", move(c).write, b"late\n")

    stored = start("w/0@latest")
    zombie = start("w/producers/p", os.O_WRONLY)
    zombie.write(b"once\n")
    zombie = move(zombie)
    zombie.pos = 0
    zombie.write(b"once\n")
    zombie.ask(w.FSYNC)
    successor = x.Channel(next(brokers))
    successor.pos = successor.ask(w.OPEN, zombie.path, flags=os.O_WRONLY).value
    assert_errno("ESTALE", move(zombie).write, b"zombie\n")
    assert_errno("EBADMSG", move, zombie, zombie.state[:-8] + struct.pack("<q", (1 << 63) - 1))
    successor.write(b"next\n")
    assert_eq(b"once\nnext\n", rest(move(stored)))


def transactions():
    """The incomplete line is on the coordinator."""
    for node in cluster:
        path = f"transactions/x{node.number}"
        os.mkdir(node.path(path))
        control = x.Channel(node.data).open(path + "/control", os.O_RDWR)
        control.write(b"begin\n")
        with x.Channel(node.data, process=5) as child:
            child.open(path + "/topics/w/0", os.O_WRONLY, ancestors=[100]).write(b"hal")
        wait_until(lambda n=node, p=path: f"{p}/topics/w/0".encode() in n.read("errors"))
        assert_errno("ECANCELED", control.write, b"commit\n")


def reload():
    create("r")
    node = cluster[1]
    reader = x.Channel(node.data).open("topics/r/all@latest")
    writer = x.Channel(node.data).open("topics/r/0", os.O_WRONLY)
    writer.write(b"one\ntw")
    assert_eq(b"on", reader.read(2))
    node.reload()
    assert_eq(struct.pack(">i", w.GOODBYE), writer.exactly(4))
    writer = writer.move(cluster[2].data)
    writer.write(b"tw", hints=x.WAS_HELD)
    writer.write(b"o\n")
    assert_eq(b"e\ntwo\n", rest(reader.move(cluster[3].data)))


with Cluster() as cluster:
    brokers = itertools.cycle(node.data for node in cluster)
    create("t", "num.partitions=2 replication.factor=2")
    create("k", "num.partitions=4 replication.factor=2 key.index=true")
    for target in ("t/0", "t/1", "k/keys/a/all", "k/keys/b/all", "k/keys/c/all"):
        put("topics/" + target, lines(target, 200))
    readers()
    damaged_states()
    changes()
    writers()
    transactions()
    reload()
