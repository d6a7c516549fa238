#!/usr/bin/env python3
# A bucket mount shows what the broker shows, follows its changes, rejects every change of its own,
# and keeps working without the broker, also across a crash and a reload.
import glob
import json
import os
import shutil
import signal

from ranges import read_on
from t import (CASE_DIR, MNT, TOPICFS, Broker, Child, allow_log, append, assert_eq, assert_errno,
               configure, make_group, make_topic, opened, read, run, topic, wait_until)
from three import BucketMount

STORE = f"{CASE_DIR}/store"
URL = f"file://{STORE}"
FAST = ("--set", "remote.snapshot.interval.ms=10", "--set", "log.retention.check.interval.ms=20")
TIERED = ("remote.storage.enable=true", "remote.upload.interval.ms=1", "retention.ms=-1")
NAMES = ["t/0", "t/1", "t/0@3..7", "t/0@-4...json", "t/all@earliest...json", "t/config",
         "t/0@2026-02-02T02:40:05Z..", "t/1.jsonl", "keys/0.json"]
CHANGES = [(os.open, "topics/t/0", os.O_WRONLY), (os.open, "topics/t/all.json", os.O_RDWR),
           (os.open, "topics/t/config", os.O_WRONLY), (os.open, "topics/t/by-key/k", os.O_WRONLY),
           (os.open, "topics/t/producers/p", os.O_WRONLY | os.O_CREAT),
           (os.open, "schemas/s/2", os.O_WRONLY | os.O_CREAT), (os.unlink, "schemas/s/1"),
           (os.mkdir, "topics/new"), (os.mkdir, "groups/new"), (os.mkdir, "transactions/new"),
           (os.mkdir, "schemas/new"), (os.rmdir, "topics/t"), (os.chmod, "topics/t", 0o777),
           (os.truncate, "topics/t/0", 0)]


def ends(status):
    return [[word for word in line.split() if word.startswith((b"start=", b"end="))]
            for line in status.splitlines()]


def catch_up(*names):
    def is_equal(name):
        try:
            return ends(read(f"{name}/status")) == ends(mount.read(f"topics/{name}/status"))
        except OSError:  # The topic has not arrived yet, or is being replaced.
            return False
    wait_until(lambda: all(map(is_equal, names)))


def control(root, text):
    with opened(f"{root}/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, text)


def read_as_other(name):
    os.setgroups([])
    os.setgid(1234)
    os.setuid(1234)
    return mount.read(name)


def fill():
    make_topic("local")
    make_group("g")
    make_topic("t", 2, *TIERED)
    make_topic("keys", 1, "cleanup.policy=compact", *TIERED)
    os.mkdir(f"{MNT}/schemas/s")
    with open(f"{MNT}/schemas/s/1.avro", "w", encoding="utf-8") as f:
        f.write('{"type":"record","name":"R","fields":[{"name":"n","type":"int"}]}')
    append("t/1.json", b'{"value_base64":"AAAAAAEO"}\n')
    for name in "t", "keys":
        append(f"{name}/0.json", "".join(json.dumps(
            {"key": f"k{n % 3}", "value": f"v{n}", "timestamp": 1770000000000 + 1000 * n}) + "\n"
            for n in range(10)).encode())


def check_read_only():
    for call, path, *args in CHANGES:
        assert_errno("EROFS", call, mount.path(path), *args)
    commands = b"create new\n", b"delete-records t 0 1\n", b"unique\n"
    for command in commands:
        assert_errno("EROFS", control, mount.mnt, command)
    assert_eq(len(CHANGES) + len(commands),
              mount.read("errors").count(b"read-only mount of an object store"))


def check_following():
    with opened(mount.path("topics/t/0@latest"), os.O_RDONLY) as one, \
            opened(mount.path("topics/t/all@latest"), os.O_RDONLY) as every:
        with Child(os.read, one, 100) as first, Child(os.read, every, 100) as second:
            append("t/0", b"news\n")
            assert_eq((b"news\n", b"news\n"), (first.result(), second.result()))
        with Child(os.read, every, 100) as second:
            configure("t", "num.partitions=3")
            append("t/2", b"third\n")
            assert_eq(b"third\n", second.result())
    control(MNT, b"delete-records t 0 2\n")
    catch_up("t")
    assert_errno("ESTALE", mount.read, "topics/t/0@0..")
    assert Child(read_as_other, "topics/t/0@2..").result()
    os.chmod(topic("t"), 0o700)
    wait_until(lambda: os.stat(mount.path("topics/t")).st_mode & 0o777 == 0o700)
    assert_errno("EACCES", Child(read_as_other, "topics/t/0@2..").result)


def check_recreation():
    with opened(mount.path("topics/keys/0@latest"), os.O_RDONLY) as fd, \
            Child(os.read, fd, 100) as reader:
        os.rmdir(topic("keys"))
        make_topic("keys", 1, *TIERED)
        append("keys/0", b"recreated\n")
        assert_errno("ENODEV", reader.result)
    catch_up("keys")
    assert_eq(b"recreated\n", mount.read("topics/keys/0"))


def check_restarts(wanted):
    """The store loses its snapshots, so a new process must continue from the saved one."""
    label = mount.snapshot()["snapshot"]
    shutil.rmtree(f"{STORE}/snapshots")
    with opened(mount.path("topics/t/0@2.."), os.O_RDONLY) as fd:
        got = os.read(fd, 3)
        os.kill(mount.pid, signal.SIGKILL)
        got += os.read(fd, 3)
        run(TOPICFS, "reload", mount.mnt, cwd="/")
        assert_eq(wanted, got + read_on(fd))
    assert_eq(label, mount.snapshot()["snapshot"])


allow_log("EROFS|ESTALE|was killed by signal 9")
os.mkdir(STORE)
with Broker("--set", f"remote.storage.url={URL}", *FAST) as broker:
    fill()
    wait_until(lambda: glob.glob(f"{STORE}/snapshots/*/*.snapshot"))
    with BucketMount("bucket", URL, *FAST) as mount:
        catch_up("t", "keys")
        assert_eq(["keys", "t"], sorted(os.listdir(mount.path("topics"))))
        assert_eq([], os.listdir(mount.path("groups")))
        for each in NAMES:
            assert_eq(read(each), mount.read(f"topics/{each}"), each)
        assert b'"value":{"n":7}' in mount.read("topics/t/1.jsonl")
        assert_eq(len(read("t/0")), os.stat(mount.path("topics/t/0")).st_size)
        status = mount.status("t")[0]
        assert_eq((str(len(read("t/0"))), "0", None),
                  (status["size"], status["local_bytes"], status.get("borrowed")))
        check_read_only()

        before = read("t/0")
        with BucketMount("past", URL, "--snapshot", mount.snapshot()["snapshot"], *FAST) as past:
            check_following()
            check_recreation()
            assert_eq(("pinned", before), (past.snapshot()["state"], past.read("topics/t/0")))
        rest = read("t/0@2..")
        broker.stop()
        newest = run(TOPICFS, "restore", "--from", URL, "--list", cwd="/").split()[-1].decode()
        wait_until(lambda: mount.snapshot()["snapshot"] == newest)
        check_restarts(rest)
