#!/usr/bin/env python3
# An open file keeps its expected offset across a crash and a reload, and a write whose response was
# lost in a crash reports its true outcome.
from t import *


@contextlib.contextmanager
def killed_in(calls, *options):
    """Kills the broker at its next such system call."""
    with subprocess.Popen(["strace", "-o", "/dev/null", "-p", str(broker.pid), "-e",
                           f"trace={calls}", "-e", f"inject={calls}:signal=KILL", *options],
                          stderr=subprocess.PIPE) as killer:
        assert b"attached" in killer.stderr.readline()
        yield
        killer.wait(30)


def check(name, file, *settings):
    make_topic(name, 1, *settings)
    with opened(topic(f"{name}/{file}@0"), os.O_WRONLY) as fd:
        os.write(fd, b"a\nb\n")
        with killed_in("writev"):
            os.write(fd, b"c\n")
        run(TOPICFS, "reload", MNT, cwd="/")
        with killed_in("write,writev,pwrite64,pwritev,pwritev2", "-P",
                       f"{DATA}/{name}-0/{0:020}.data"):
            os.write(fd, b"d\n")
        append(f"{name}/{file}", b"other\n")
        with killed_in("writev"):
            assert_errno("EEXIST", os.write, fd, b"e\n")
        assert_errno("EEXIST", os.write, fd, b"f\n")
    assert_eq(b"a\nb\nc\nd\nother\n", read(name + "/0"))


if os.geteuid():
    skip("strace cannot be attached here")
allow_log("killed by signal 9")
with Broker() as broker:
    check("t", "0")
    check("indexed", "keys/k/all", "key.index=true")
