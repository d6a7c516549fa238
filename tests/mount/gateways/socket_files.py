#!/usr/bin/env python3
# Files on the broker's socket: long reads and writes, error messages, waiting, clients that leave
# or send nonsense, a reload and a crash, and the commands that take a data directory.
import contextlib
import os
import random
import re
import select
import signal
import struct
import subprocess

import files_wire as w
from logins import set_logins
from t import (
    DATA,
    MNT,
    TOPICFS,
    Broker,
    allow_log,
    append,
    assert_eq,
    assert_errno,
    assert_errors_line,
    fail,
    make_group,
    make_topic,
    read,
    run,
    state,
    topic,
    wait_until,
)
from web import Web, refused

SOCKET = DATA + "/socket"
GET_STATE = RESUMABLE = 1


def metric(name):
    with open(MNT + "/metrics", encoding="utf-8") as f:
        return next(int(line.split()[1]) for line in f if line.startswith(f"topicfs_{name} "))


def assert_signal(wanted, files):
    try:
        fail(f"wanted the signal {wanted}, got {files.receive()}")
    except w.Signal as e:
        assert_eq(wanted, e.args[0])


def opened(path, flags):
    files = w.Files(SOCKET)
    files.ask(w.OPEN, path, flags=flags)
    return files


def file(*argv, **how):
    return run(TOPICFS, "file", DATA, *argv, **how)


def transfers():
    make_topic("big")
    lines = b"".join(b"%099d\n" % i for i in range(25000))
    with opened("topics/big/0", os.O_WRONLY | os.O_APPEND) as f:
        for pos in range(0, len(lines), w.DATA_MAX):
            piece = lines[pos:pos + w.DATA_MAX]
            assert_eq(len(piece), f.ask(w.WRITE, data=piece).value)
        f.ask(w.FSYNC)
        assert_eq(len(lines), f.ask(w.FSTAT).value)
        assert_errno("EBADF", lambda: f.ask(w.READ, size=1))
        assert_errno("EBUSY", f.ask, w.STAT, "topics")
    with w.Files(SOCKET) as f:
        first = f.ask(w.GET, "topics/big/0")
        assert_eq((1, lines[:w.DATA_MAX]), (first.value, first.data))
        assert_eq(lines[100:110], f.ask(w.READ, pos=100, size=10).data)
        assert_eq(lines[w.DATA_MAX:][:10], f.ask(w.READ, size=10).data)
        f.ask(w.CLOSE)
        assert_errno("EBADF", f.ask, w.CLOSE)
        assert_errno("EINVAL", f.ask, w.STAT, "topics/../topics")
        # The message comes with the response, and is logged with the client's process.
        assert "nonsense" in assert_errno("EINVAL", f.ask, w.PUT, "topics/big/config",
                                          b"nonsense=1\n").strerror
        assert_errors_line(rf"EINVAL uid={os.geteuid()} pid={os.getpid()} tid={os.getpid()} ")
        # Responses keep the order of pipelined requests.
        f.socket.sendall(b"".join(w.request(w.GET, f"topics/big/0@{i}..{i + 1}")
                                  for i in range(300)))
        assert_eq(lines[:30000], b"".join(f.receive().data for _ in range(300)))
    assert_eq(lines, file("cat", "topics/big/0"))


def waits():
    make_topic("t")
    idle = metric("files_open")
    with opened("topics/t/0@0", os.O_RDONLY | os.O_NONBLOCK) as f:
        assert_errno("EAGAIN", lambda: f.ask(w.READ, size=100))
        f.send(w.WAIT)
        with w.Files(SOCKET) as other:
            other.ask(w.STAT, "topics")
        assert_eq([], select.select([f.socket], [], [], 0)[0], "an empty stream is readable")
        append("t/0", b"one\n")
        f.receive()
        assert_eq(b"one\n", f.ask(w.READ, size=100).data)
        # The next request ends a wait.
        f.send(w.WAIT)
        f.send(w.FSTAT)
        f.receive()
        f.receive()

    # A client that leaves has its read interrupted and its file closed.
    make_group("g")
    with opened("groups/g/topics/t", os.O_RDONLY) as f:
        assert_eq(b"one\n", f.ask(w.READ, size=100).data)
        f.send(w.READ, size=100)
        wait_until(lambda: metric("requests_parked") == 1)
        assert_eq(["wire"], [m["client_id"] for m in state("g")["members"]])
    wait_until(lambda: not state("g")["members"] and metric("files_open") == idle)
    assert_eq(0, metric("requests_parked"))
    with opened("topics/t/0", os.O_WRONLY) as f:
        f.ask(w.WRITE, data=b"no newline")
        f.ask(w.CLOSE)
    wait_until(lambda: read("t/0") == b"one\nno newline\n")


def nonsense():
    for frame in (w.framed(b""), w.request(99), w.request(w.STAT, "a\0b"), w.request(w.READ, "a"),
                  w.request(w.STAT, "a" * 2048), w.request(w.READ, size=w.DATA_MAX + 1),
                  w.request(w.STAT, data=b"x"), struct.pack(">i", 1 << 30)):
        with w.Files(SOCKET) as f:
            f.socket.sendall(frame)
            assert_signal(w.HANG_UP, f)


def commands():
    file("mkdir", "topics/made")
    file("write", "topics/made/config", stdin=b"num.partitions=2\n")
    file("chmod", "640", "topics/made")
    file("chown", f":{os.getegid()}", "topics/made")
    assert_eq(0o640, os.stat(topic("made")).st_mode & 0o777)
    assert_eq(b"0\n1\nall\nby-key\nconfig\nstatus\n", file("ls", "topics/made"))
    # top leaves its memory to the end of the process.
    assert b"made" in run(TOPICFS, "top", "--count", "1", DATA,
                          env={"ASAN_OPTIONS": "detect_leaks=0"})
    file("rmdir", "topics/made")
    done = subprocess.run([TOPICFS, "file", SOCKET, "cat", "topics/made/0"], capture_output=True,
                          check=False)
    assert_eq((1, b'topicfs file: topic "made" does not exist\n'), (done.returncode, done.stderr))
    file("chmod", "topics/made", status=2)


def restarts(broker, web):
    def publish(value):
        assert_eq(201, web.post("topics/r/messages", {"value": value}).status)

    make_topic("r")
    publish("before")
    member = "topics/r/messages?group_id=h&client_id=c&timeout=10"
    assert_eq(["before"], [m["value"] for m in web.poll(member).json["messages"]])
    before = broker.pid
    with opened("topics/r/0@latest", os.O_RDONLY) as reader, \
            opened("topics/t/0", os.O_WRONLY) as writer:
        writer.ask(w.WRITE, data=b"at the reload\nhalf")
        reader.send(w.READ, size=100)
        wait_until(lambda: metric("requests_parked") == 1)
        run(TOPICFS, "reload", DATA)
        assert before != broker.pid
        assert_signal(w.GOODBYE, reader)
        assert_signal(w.GOODBYE, writer)
    assert read("t/0").endswith(b"\nat the reload\n")
    # The gateway's idle connections and open files belonged to the previous process.
    publish("reloaded")
    # The member keeps its position, although it has not committed.
    assert_eq(["reloaded"], [m["value"] for m in web.poll(member).json["messages"]])
    before = broker.pid
    os.kill(before, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (before, broker.process.pid))
    publish("killed")
    assert_eq(["killed"], [m["value"] for m in web.poll(member).json["messages"]])
    assert_eq(b"before\nreloaded\nkilled\n", read("r/0"))

    with open("settings", "w", encoding="utf-8") as f:
        f.write("nonsense=1\n")
    run(TOPICFS, "reload", DATA, status=1)
    with open("settings", "w", encoding="utf-8"):
        pass
    run(TOPICFS, "reload", DATA)

    # The broker dies with a request that it has received. The gateway must not repeat that.
    # If the waiting thread was another one, the next process gets the request, so try again.
    def is_unknown(value):
        before = broker.pid
        publish("open")
        os.kill(before, signal.SIGSTOP)
        web.http.request("POST", "/api/v1/topics/r/messages", b'{"value":"%s"}' % value,
                         {"Content-Type": "application/json"})
        wait_until(lambda: is_receiving(web.process.pid))
        os.kill(before, signal.SIGKILL)
        response = web.http.getresponse()
        response.read()
        assert (response.status, read("r/0").count(value)) in ((504, 0), (201, 1)), response.status
        return response.status == 504

    assert any(is_unknown(b"unknown%d" % attempt) for attempt in range(5))


def reopened(state, user=None):
    files = w.Files(SOCKET, user)
    try:
        files.ask(w.OPEN, "groups/resumed/join", state, os.O_RDWR | os.O_NONBLOCK, size=RESUMABLE)
    except OSError:
        files.close()
        raise
    return files


def states():
    """A client supplies the state of a member that it resumes, so any bytes must be safe."""
    make_topic("s")
    make_group("resumed")
    run("chmod", "a+rwx", MNT + "/groups/resumed")
    with reopened(b"") as owner:
        owner.ask(w.WRITE, data=b"topics=s\n")
        owner.ask(w.READ, size=4096)
        good = owner.ask(w.READ, flags=GET_STATE).data
        assert b"topics=s" in good
        # Another user cannot take the member's place.
        with reopened(good, (1234, 1234, [])):
            assert_errno("EAGAIN", lambda: owner.ask(w.READ, size=4096))
    rng = random.Random(1)
    for pos in range(len(good)):
        assert_errno("EBADMSG", reopened, good[:pos] or b"x")
        for byte in 0, 255, rng.randrange(256):
            with reopened(b"") as owner:
                owner.ask(w.WRITE, data=b"topics=s\n")
                owner.ask(w.READ, size=1)
                bad = bytearray(owner.ask(w.READ, flags=GET_STATE).data)
                bad[pos % len(bad)] = byte
                with contextlib.suppress(OSError), reopened(bytes(bad)) as f:
                    f.ask(w.READ, size=4096)
                    f.ask(w.WRITE, data=b"topics=s\n")


def acknowledgments():
    """One request writes and reads, so that no reload can come between the two."""
    make_topic("acked")
    files = w.Files(DATA + "/socket")
    files.ask(w.OPEN, "topics/acked/0", flags=os.O_RDWR | os.O_APPEND)
    written = files.ask(w.WRITE, data=b"one\ntwo\n", size=999)
    assert_eq((8, 2, 2), (written.value, written.mode, written.data.count(b"\n")))
    assert_eq(b"", files.ask(w.READ, size=999).data)
    files.close()


def is_receiving(pid):
    """Whether a thread waits for a response: it polls one descriptor without a timeout."""
    for tid in os.listdir(f"/proc/{pid}/task"):
        with (contextlib.suppress(FileNotFoundError, ProcessLookupError),
              open(f"/proc/{pid}/task/{tid}/wchan", encoding="utf-8") as wchan,
              open(f"/proc/{pid}/task/{tid}/syscall", encoding="utf-8") as call):
            # ppoll() has a null timeout in place of -1.
            if "poll" in wchan.read() and re.match(r"\d+ \S+ 0x1 0x(f+|0) ", call.read()):
                return True
    return False


allow_log("nonsense|was killed|failed to start")
with open("settings", "w", encoding="utf-8"):
    pass
with Broker("--config", os.path.abspath("settings")) as broker, \
        Web("--data", DATA, mount=None) as web:
    set_logins("open")
    transfers()
    acknowledgments()
    waits()
    nonsense()
    states()
    commands()
    refused(404, web.get("topics/none"), 'topic "none" does not exist')
    restarts(broker, web)
