#!/usr/bin/env python3
"""Who can continue a roaming file (lib/protocol/roaming.h), and with which state. A local worker
roams too, and so keeps its lease when a single broker crashes."""

import contextlib
import fcntl
import json
import os
import pathlib
import random
import signal
import struct
import subprocess

import files_wire as w
from t import (CASE_DIR, DATA, MNT, TOPICFS, Broker, append, assert_eq, assert_errno, fail,
               make_group, make_topic, wait_until)

ROAMING, HAS_CONTINUED, HAS_STATE, LACKS_DATA = 2, 1 << 25, 1 << 26, 1 << 27
RECORDS = b"".join(b"%03d\n" % n for n in range(300))


class Stream(w.Files):
    """One open of a stream. It continues from `before`, unless a field is given."""

    def __init__(self, path, before=None, uid=1001, **fields):
        super().__init__(DATA + "/socket", (uid, uid, [os.getgid()]),
                         client=random.getrandbits(62) + 1)
        self.turn = fields.get("turn", before.turn + 1 if before else 1)
        self.key = before.key if before else random.getrandbits(30) + 1
        self.pos = fields.get("pos", before.pos if before else 0)
        self.state = fields.get("state", before.state if before else b"")
        data = struct.pack("<QIB", self.pos, 0, 0) + self.state if before else b""
        opened = self.ask(w.OPEN, path, data, os.O_NONBLOCK, uid=self.key, gid=0, pos=self.turn,
                          size=ROAMING, process=1)
        self.has_continued = bool(opened.mode & HAS_CONTINUED)
        self.take(opened)

    def take(self, response):
        if not response.mode & HAS_STATE:
            return response.data
        end = len(response.data) - response.uid
        self.state = response.data[end:] + (response.data[:end] if response.mode & LACKS_DATA
                                            else b"")
        return response.data[:end]

    def read(self, size):
        data = self.take(self.ask(w.READ, size=size, process=1))
        self.pos += len(data)
        return data


def state_of(group):
    return json.loads(pathlib.Path(MNT, "groups", group, "state").read_text())


def prepare(group, *config):
    make_group(group, *config)
    os.chmod(f"{MNT}/groups/{group}", 0o777)
    return f"groups/{group}/topics/t"


def check_owner(group, *config):
    path = prepare(group, *config)
    first = Stream(path)
    assert_eq(b"00", first.read(2))
    stranger = Stream(path, first, uid=1002)
    assert not stranger.has_continued
    stranger.ask(w.CLOSE)
    second = Stream(path, first, turn=3)
    assert second.has_continued
    with contextlib.suppress(OSError):
        first.read(2)  # the rest of its record may still be there
    assert_errno("ESTALE", first.read, 4)
    for state in first.state, b"":
        try:
            fail(f"an earlier turn has read {Stream(path, first, state=state).read(4)}")
        except OSError as e:
            assert "was reopened" in e.strerror, e
    assert_eq([b"0\n", b"001\n"], [second.read(2), second.read(4)])
    # Without a state, as after a lost response to the first open, it replaces its member.
    third = Stream(path, second, state=b"", pos=0)
    assert_eq(b"001\n", third.read(4))
    assert_eq(1, len(state_of(group)["members"]))


def check_stuck_member():
    """Reconnecting does not restart max.poll.interval.ms."""
    path = prepare("stuck", "max.poll.interval.ms=1000")
    streams, rival = [Stream(path)], Stream(path)
    streams[0].read(4)

    def has_taken_over():
        streams.append(Stream(path, streams[-1]))
        streams.pop(0).close()
        with contextlib.suppress(OSError):
            return rival.read(4)

    wait_until(has_taken_over, 30)


def check_corrupt_states(group, suffix, *config):
    path, rng = prepare(group, *config) + suffix, random.Random(os.environ.get("TOPICFS_SEED"))
    for n in range(100):
        good = Stream(path)
        with contextlib.suppress(OSError):
            good.read(rng.choice((2, 6, 400)))
        state = bytearray(good.state)
        for _ in range(rng.randint(1, 3)):
            state[rng.randrange(len(state))] = rng.choice((0, 1, 2, 0x7f, 0x80, 0xff))
        bad = Stream(path, good, state=bytes(state[:rng.randrange(len(state))] if n % 9 == 0
                                                 else state),
                     pos=rng.choice((good.pos, good.pos, 0, good.pos + 1, 1 << 60)))
        for size in 3, 99, 99:
            with contextlib.suppress(OSError):
                bad.read(size)
        for stream in bad, good:
            stream.ask(w.CLOSE)
            stream.close()


def check_restarts():
    paths = prepare("kept"), prepare("kept-queue", "mode=queue", "max.deliveries=1")
    streams = [Stream(path) for path in paths]
    assert_eq([b"00", b"00"], [stream.read(2) for stream in streams])
    broker.restart()
    streams = [Stream(path, stream) for path, stream in zip(paths, streams, strict=True)]
    assert_eq([b"0", b"0"], [stream.read(1) for stream in streams])
    # This looks like a power loss, after which the log may have other records at these offsets.
    broker.kill()
    broker.start()
    group, queue = (Stream(path, stream) for path, stream in zip(paths, streams, strict=True))
    assert_eq((False, b"000\n"), (group.has_continued, group.read(4)))
    assert_eq((True, b"\n"), (queue.has_continued, queue.read(4)))
    assert_eq(1, state_of("kept-queue")["members"][0]["lease_count"])


def check_local_crash():
    make_topic("jobs")
    make_group("local", "mode=queue", "max.deliveries=1")
    append("jobs/0", b"job\n")
    started, gate = pathlib.Path(CASE_DIR, "started"), os.open(CASE_DIR + "/gate", os.O_CREAT)
    fcntl.flock(gate, fcntl.LOCK_EX)
    script = "cat >>started; flock gate true"
    with subprocess.Popen([TOPICFS, "work", "--mount", MNT, "--once", "local", "jobs", "--", "sh",
                           "-c", script], cwd=CASE_DIR, stderr=subprocess.PIPE) as worker:
        try:
            wait_until(started.exists)
            os.kill(broker.pid, signal.SIGKILL)
            wait_until(lambda: [m.get("lease_count") for m in state_of("local")["members"]] == [1])
            os.close(gate)
            assert b"not acknowledged" not in worker.communicate(timeout=30)[1]
            assert_eq(0, worker.returncode)
        finally:
            worker.send_signal(signal.SIGKILL)
    assert_eq("job", started.read_text())


with Broker() as broker:
    make_topic("t")
    append("t/0", RECORDS)
    check_owner("group")
    check_owner("queue", "mode=queue")
    check_stuck_member()
    check_corrupt_states("lines", "@commit=manual")
    check_corrupt_states("json", "@commit=manual.json")
    check_corrupt_states("leases", "", "mode=queue", "max.poll.records=5")
    check_restarts()
    check_local_crash()
