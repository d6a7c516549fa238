#!/usr/bin/env python3
# flags: follower remote thin
# A file of records that is not empty can only be appended to. An empty one acts like a new file.
import shutil

from t import *

FILE = CASE_DIR + "/file"
NAMES = ("0", "all", "0.json", "all.jsonl", "0.batch", "keys/k/all")
SAVES = ("cp $FILE $F", ": > $F", "truncate -s 0 $F", "sort -o $F $FILE", "tee $F < $FILE",
         "dd if=$FILE of=$F conv=notrunc", "rsync --inplace $FILE $F", "sed -i 1d $F")


def check_opens():
    for name in NAMES:
        path = topic("t/" + name)
        for flags in os.O_WRONLY, os.O_RDWR | os.O_TRUNC, os.O_WRONLY | os.O_APPEND | os.O_TRUNC:
            assert_errno("EPERM", os.open, path, flags)
        assert_errors_line(f" EPERM .*topics/t/{name}: .*append-only.* >> ")
        assert_errno("EPERM", os.truncate, path, 0)
        with opened(path, os.O_RDWR) as fd:
            assert_errno("EPERM", os.ftruncate, fd, 0)
            assert_errno("EPERM", os.write, fd, b"the error was ignored\n")
    for command in SAVES:
        status, _ = run(command, status=None, env={"F": "t/0", "FILE": FILE})
        assert status, command
    if shutil.which("vim"):
        run("vim", "-u", "NONE", "-i", "NONE", "-Nnes", "+1d", "+w", "+q!", "t/0", status=1)
    assert_eq(b"one\ntwo\n", read("t/0"))


def check_still_allowed():
    with opened(topic("t/0"), os.O_RDWR) as fd:
        os.write(fd, b"read-write\n")
    run("echo expected > t/0@3; echo by key > t/by-key/k; echo new key > t/keys/other/all; "
        "echo resumable > t/producers/p; echo later > t/after/1s")
    assert_eq(8, read("t/0").count(b"\n"))


def check_msg():
    make_topic("photos", 2)
    for name in "all.msg", "0.msg", "0@0.msg":
        run("cp", FILE, "photos/" + name, status=1)
        assert_errno("EPERM", os.open, topic("photos/" + name), os.O_WRONLY)
        assert_errors_line(f" EPERM .*photos/{name}: .*O_APPEND")
    append("photos/0.msg", b"one\nrecord")
    assert_eq(["one\nrecord"], [r["value"] for r in records("photos/all.json")])
    assert_errno("EPERM", os.open, topic("photos/all"), os.O_WRONLY)
    run("cp", FILE, "photos/1")


def check_output(name):
    """These are the calls of DuckDB's COPY TO, whose threads can write out of order."""
    line = b'{"value":1}\n'
    with opened(topic("out/" + name), os.O_WRONLY) as fd:
        os.ftruncate(fd, 0)
        os.pwrite(fd, line, 0)
        assert_errno("ESPIPE", os.pwrite, fd, line, 2 * len(line))
        os.pwrite(fd, line, len(line))
        assert_eq(2 * len(line), os.fstat(fd).st_size)
    assert_eq(2, len(records("out/0.json")))
    append("../cluster/control", b"delete-records out 0 latest\n")
    wait_until(lambda: not read("out/0"))


with open(FILE, "wb") as f:
    f.write(b"two\n")
with Broker():
    make_topic("t", 1, "key.index=true")
    append("t/keys/k/all", b"one\ntwo\n")
    check_opens()
    check_still_allowed()
    check_msg()
    make_topic("out")
    for file in "all.json", "0", "all":
        check_output(file)
