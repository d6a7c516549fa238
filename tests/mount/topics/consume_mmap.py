#!/usr/bin/env python3
# flags: follower remote thin
# A shared mapping cannot change a partition. A private mapping of the partition file has each byte
# at its position, and raises SIGBUS for a deleted record. sendfile copies the whole partition.
import mmap
from t import *


def change(name):
    with opened(topic(name), os.O_RDWR) as fd, mmap.mmap(fd, 0) as shared:
        shared[:2] = b"#\n"
        shared.flush()


def touch(name, pos):
    with opened(topic(name), os.O_RDONLY) as fd:
        return mmap.mmap(fd, 0, mmap.MAP_PRIVATE, mmap.PROT_READ)[pos]


with Broker():
    make_topic("t")
    text = b"".join(b"%d\n" % i for i in range(20000))
    append("t/0", text)
    with opened(topic("t/0"), os.O_RDONLY) as fd:
        with mmap.mmap(fd, len(text), mmap.MAP_PRIVATE, mmap.PROT_READ) as m:
            assert m[:] == text
    with Child(change, "t/0") as child:
        if os.WIFSIGNALED(child.wait()):
            assert_eq(signal.SIGBUS, os.WTERMSIG(child.status))
            assert_errors_line("open for appending cannot be mapped")
            assert_errno("EPERM", change, "t/config")
            assert_errors_line("changes to a shared mapping are discarded")
        else:  # The kernel has no shared mappings for direct I/O.
            assert_errno("ENODEV", change, "t/0")
    assert read("t/0") == text
    with opened(topic("t/0"), os.O_RDONLY) as fd, open(CASE_DIR + "/out", "wb") as out:
        sent = 0
        while n := os.sendfile(out.fileno(), fd, sent, 1 << 20):
            sent += n
        assert_eq(len(text), sent, "sendfile")
    with open(CASE_DIR + "/out", "rb") as f:
        assert f.read() == text

    # The reads of the same open file go on as if nobody had mapped it.
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"delete-records t 0 10000\n")
    kept = b"".join(b"%d\n" % i for i in range(10000, 20000))
    with opened(topic("t/0"), os.O_RDONLY) as fd:
        with mmap.mmap(fd, 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as m:
            assert_eq(len(text), len(m))
            page = len(text) - len(kept) + mmap.PAGESIZE
            assert m[page:] == text[page:]
        assert b"".join(iter(lambda: os.read(fd, 70000), b"")) == kept
    with Child(touch, "t/0", 5000) as child:
        assert_eq(signal.SIGBUS, os.WTERMSIG(child.wait()))
    assert_errors_line("topics/t/0: .*deleted.*@earliest")
