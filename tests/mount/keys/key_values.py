#!/usr/bin/env python3
# flags: follower remote thin
# keys/KEY/value is replaced by a whole file or not at all, and rm appends a tombstone.
import random

from t import *

REPLACE = os.O_WRONLY | os.O_CREAT | os.O_TRUNC
LIMIT = 3000000
IMAGE = random.Random(1).randbytes(LIMIT - 100) + b"\n"


def history(key):
    return [r["value"] for r in records(f"t/keys/{key}/all.json")]


def check_programs():
    for number, script in enumerate((
        "echo ab > $f", "printf ab > $f", "{ printf a; /bin/true; /bin/echo b; } > $f",
        "exec 3> $f; printf a >&3; ls > /dev/null; printf b >&3", "echo ab | tee $f",
        "echo ab | dd bs=1 status=none conv=fsync of=$f",
        "sh -c '{ /bin/echo -n a; /bin/echo b; } > $f'",
    )):
        for cnt in 1, 2:
            run(script, env={"f": f"t/keys/p{number}/value"})
            assert_eq(["ab"] * cnt, history(f"p{number}"), script)
    run(r"echo > t/keys/n/value; printf 'a\n\n' > t/keys/n/value; echo a > t/keys/n/value.msg")
    assert_eq(["", "a\n", "a\n"], history("n"))


def check_copies():
    source, target = CASE_DIR + "/image", topic("t/keys/image/value.msg")
    sparse = bytes(70000) + b"x" + bytes(70000)
    copies = ((IMAGE, "-p"), (IMAGE[::-1], "--sparse=never"), (sparse, "--sparse=always"),
              (bytes(70000), "--sparse=always"))
    for contents, option in copies:
        with open(source, "wb") as f:
            f.write(contents)
        run("cp", option, source, target)
        assert contents == read("t/keys/image/value.msg"), option
    assert_eq(len(copies), read("t/keys/image/all.json").count(b"\n"))
    run(TOPICFS, "file", DATA if IS_THIN else MNT, "write", "topics/t/keys/cli/value.msg",
        stdin=IMAGE)
    assert IMAGE == read("t/keys/cli/value.msg")
    run(TOPICFS, "file", DATA if IS_THIN else MNT, "rm", "topics/t/keys/cli/value")
    assert_errno("ENOENT", read, "t/keys/cli/value")


def check_sync():
    with opened(topic("t/keys/s/value"), os.O_RDWR | os.O_CREAT | os.O_TRUNC) as fd:
        os.write(fd, b"one")
        assert_eq(([], 3, b"one"), (history("s"), os.fstat(fd).st_size, os.pread(fd, 9, 0)))
        os.fsync(fd)
        os.fsync(fd)
        assert_eq(["one"], history("s"))
        os.write(fd, b" two")
        os.pwrite(fd, b"O", 0)
    assert_eq(["one", "One two"], history("s"))


def write_and_die(path):
    os.write(os.open(path, REPLACE), b"part")
    os.kill(os.getpid(), signal.SIGKILL)


def check_nothing_stored():
    path = topic("t/keys/k/value")
    run("echo old > t/keys/k/value; : > t/keys/k/value; touch t/keys/none/value")
    Child(write_and_die, path).wait()
    wait_until(lambda: errors_lines("keys/k/value: the new value .4 bytes. is discarded"))
    run("{ echo part; bash -c 'echo more; kill -9 $$'; true; } > t/keys/k/value", status=None)
    fd = os.open(path, REPLACE)
    os.write(fd, b"start")
    assert_errno("EMSGSIZE", os.pwrite, fd, b"x", LIMIT)
    for call in lambda: os.write(fd, b"rest"), lambda: os.fsync(fd), lambda: os.close(fd):
        assert_errno("EMSGSIZE", call)
    # Only the close finds that the last byte is no newline.
    fd = os.open(path, REPLACE)
    os.pwrite(fd, b"x", LIMIT - 1)
    assert_errno("EMSGSIZE", os.close, fd)
    for name, flags in ("", os.O_WRONLY), ("", os.O_WRONLY | os.O_APPEND), (".json", REPLACE):
        assert_errno("EPERM", os.open, path + name, flags)
    assert_errno("EPERM", os.truncate, path, 1)
    assert_eq((["old"], []), (history("k"), history("none")))


def check_removal():
    run("rm -rf t/keys/k t/keys t", status=1)
    assert_eq(["old"], history("k"))
    run("rm t/keys/k/value")
    assert_errno("ENOENT", os.unlink, topic("t/keys/k/value"))
    assert_eq(["old", None], history("k"))


def check_reload():
    with (opened(topic("t/keys/r/value.msg"), REPLACE) as large,
          opened(topic("t/keys/synced/value"), REPLACE) as synced):
        os.write(synced, b"once")
        os.fsync(synced)
        for piece in IMAGE[:10], IMAGE[10:2000000], IMAGE[2000000:]:
            os.write(large, piece)
            run(TOPICFS, "reload", DATA if IS_THIN else MNT, cwd="/")
        assert_eq([], history("r"))
    assert IMAGE == read("t/keys/r/value.msg")
    assert_eq(["once"], history("synced"))


with Broker():
    make_topic("t", 2, "key.index=true", f"max.message.bytes={LIMIT}")
    check_programs()
    check_copies()
    check_sync()
    check_nothing_stored()
    check_removal()
    check_reload()
