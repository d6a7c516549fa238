#!/usr/bin/env python3
# flags: follower remote thin
# keys/KEY/value is replaced by a whole file or not at all, and rm appends a tombstone. A call fails
# as soon as it is known that the value cannot be stored.
import fcntl
import random
import resource

from t import *

REPLACE = os.O_WRONLY | os.O_CREAT | os.O_TRUNC
CREATE = os.O_WRONLY | os.O_CREAT | os.O_EXCL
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


def write_and_die(path, flags=REPLACE):
    os.write(os.open(path, flags), b"part")
    os.kill(os.getpid(), signal.SIGKILL)


def check_nothing_stored():
    path = topic("t/keys/k/value")
    run("echo old > t/keys/k/value; touch t/keys/k/value t/keys/none/value")
    run("bash -c 'exec > t/keys/k/value; kill -9 $$' || /bin/false > t/keys/k/value || true")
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
    assert_eq(LIMIT, os.write(fd, b"x" * LIMIT))
    assert_errno("EMSGSIZE", os.close, fd)
    for name, flags in ("", os.O_WRONLY), ("", os.O_WRONLY | os.O_APPEND), (".json", REPLACE):
        assert_errno("EPERM", os.open, path + name, flags)
    assert_errno("EPERM", os.truncate, path, 1)
    assert_eq((["old"], []), (history("k"), history("none")))


def check_empty():
    for number, script in enumerate((": > $f", "cp /dev/null $f", "cat missing > $f || true")):
        for cnt in 1, 2:
            run(script, env={"f": f"t/keys/e{number}/value"})
            assert_eq([""] * cnt, history(f"e{number}"), script)
    os.close(os.open(topic("t/keys/e/value"), CREATE))
    assert_eq([""], history("e"))


def check_exclusive():
    path = topic("t/keys/x/value")
    Child(write_and_die, path, CREATE).wait()
    wait_until(lambda: errors_lines("keys/x/value: the new value .4 bytes. is discarded"))
    with opened(path, CREATE | os.O_TRUNC) as fd:
        for name in path, path + ".msg":
            assert_errno("EEXIST", os.open, name, CREATE)
        assert_eq([], history("x"))
        os.write(fd, b"one")
        os.fsync(fd)
        os.write(fd, b" two")
    assert_errno("EEXIST", os.open, path, CREATE)
    run("rm t/keys/x/value; set -C; echo again > t/keys/x/value")
    assert_eq(["one", "one two", None, "again"], history("x"))
    # A creator never overwrites a value. The key is the empty one.
    fd = os.open(topic("t/keys/%/value"), CREATE)
    os.write(fd, b"late")
    run("echo early > t/keys/%/value")
    assert_errno("EEXIST", os.close, fd)
    assert_eq(["early"], history("%"))


def check_locks():
    path = topic("t/keys/x/value")
    with opened(path, os.O_RDONLY) as old:
        run("echo newer > t/keys/x/value")
        with opened(path, os.O_RDONLY) as new:
            fcntl.flock(old, fcntl.LOCK_SH)
            is_cluster = read("../cluster/brokers").count(b"\n") > 1
            assert_errno("ENOLCK" if is_cluster else "EAGAIN", fcntl.flock, new,
                         fcntl.LOCK_EX | fcntl.LOCK_NB)


def check_read_after_close():
    """The broker does not search this many descriptors for a duplicate."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))
    with contextlib.ExitStack() as stack:
        for _ in range(1100):
            stack.enter_context(opened("/dev/null", os.O_RDONLY))
        for number in range(6):
            with opened(topic("t/keys/many/value"), REPLACE) as fd:
                os.write(fd, b"%d" % number)
            assert read("t/keys/many/" + ("value", "all")[number % 2]).endswith(b"%d\n" % number)


def check_text():
    path = topic("t/keys/text/value")
    run("echo 'é€😀' | dd bs=1 status=none of=t/keys/text/value")
    for binary in b"a\0b\n", b"\x89PNG", b"a\xff":
        fd = os.open(path, REPLACE)
        assert_errno("EINVAL", os.write, fd, binary)
        assert_errno("EINVAL", os.close, fd)
    fd = os.open(path, REPLACE)
    os.write(fd, b"a\xc3")
    assert_errno("EINVAL", os.close, fd)
    assert errors_lines("keys/text/value: .*value.msg")
    assert_eq(["é€😀"], history("text"))


def check_schema():
    run("""mkdir ../schemas/s; echo '{"type":"object","required":["id"]}' > ../schemas/s/1.json""")
    make_topic("s", 1, "key.index=true", "schema=s")
    for script in "echo {}", "echo 5", "printf word", r"printf '{\n}\n'", """echo '{"id":1} 2'""":
        run(script + " > s/keys/k/value", status=1)
    run(r"""printf '{"a":"}\\"",\n"id":\n[1]}\n\n' | dd bs=1 status=none of=s/keys/k/value""")
    assert_eq(1, len(records("s/keys/k/all.json")))


def check_tail():
    path, out = topic("t/keys/tail/value"), CASE_DIR + "/tail"
    run("echo one > t/keys/tail/value")
    with open(out, "w+b") as f, opened(path, os.O_RDONLY) as old:
        ino = os.fstat(old).st_ino
        assert_eq(ino, os.stat(path).st_ino)
        with subprocess.Popen(["tail", "-s", "0.02", "-F", path], stdout=f) as tail:
            try:
                wait_until(lambda: os.pread(f.fileno(), 99, 0) == b"one\n")
                run("echo two > t/keys/tail/value")
                wait_until(lambda: os.pread(f.fileno(), 99, 0) == b"one\ntwo\n")
            finally:
                tail.kill()
        assert ino == os.fstat(old).st_ino != os.stat(path).st_ino


def check_removal():
    run("rm -rf t/keys/k t/keys t", status=1)
    assert_eq(["old"], history("k"))
    run("rm t/keys/k/value")
    assert_errno("ENOENT", os.unlink, topic("t/keys/k/value"))
    assert_eq(["old", None], history("k"))


def check_reload():
    with (opened(topic("t/keys/r/value.msg"), CREATE) as large,
          opened(topic("t/keys/emptied/value"), REPLACE),
          opened(topic("t/keys/synced/value"), REPLACE) as synced):
        os.write(synced, b"once")
        os.fsync(synced)
        for piece in IMAGE[:10], IMAGE[10:2000000], IMAGE[2000000:]:
            os.write(large, piece)
            run(TOPICFS, "reload", DATA if IS_THIN else MNT, cwd="/")
        assert_eq([], history("r"))
    assert IMAGE == read("t/keys/r/value.msg")
    assert_eq((["once"], [""]), (history("synced"), history("emptied")))


with Broker():
    make_topic("t", 2, "key.index=true", f"max.message.bytes={LIMIT}")
    check_programs()
    check_copies()
    check_sync()
    check_nothing_stored()
    check_empty()
    check_exclusive()
    check_locks()
    check_read_after_close()
    check_text()
    check_schema()
    check_tail()
    check_removal()
    check_reload()
