#!/usr/bin/env python3
# flags: follower remote thin
# splice() and sendfile() either copy a file or fail, so that a program falls back to read(). They
# never report a false end, commit a record, or wait while they lock a pipe. stat() shows no change.
import ctypes
import mmap
import resource
import shutil
import struct

from t import *

CALLS = (lambda fd, pipe: os.splice(fd, pipe, 1 << 16),
         lambda fd, pipe: os.sendfile(pipe, fd, None, 1 << 16))


def check_fallback(path, first):
    _, pipe = os.pipe()
    with opened(path, os.O_RDONLY) as fd:
        # None of these may make the file look empty.
        for look in os.getpid, lambda: os.fstat(fd), lambda: os.stat(path), lambda: os.utime(fd):
            look()
            for call in CALLS:
                assert_errno("EINVAL", call, fd, pipe)
        assert_eq(0, os.fstat(fd).st_size, path)
        assert_eq(0, os.lseek(fd, 0, os.SEEK_END), path)
        assert_eq(first, os.read(fd, len(first)), path)
        assert_errno("EINVAL", CALLS[0], fd, pipe)


def check_io_uring(path):
    """The kernel would fill the buffer with repeated bytes, so the read fails."""
    call = ctypes.CDLL(None).syscall
    params, buffer = (ctypes.c_uint32 * 30)(), ctypes.create_string_buffer(100)
    setup, enter, read_op = 425, 426, 22
    ring = call(setup, 1, params)
    if ring < 0 or os.geteuid():
        return
    with (opened(path, os.O_RDONLY) as fd, mmap.mmap(ring, 4096) as queues,
          mmap.mmap(ring, 64, offset=0x10000000) as entries):
        struct.pack_into("=B3xiQQI", entries, 0, read_op, fd, 0, ctypes.addressof(buffer), 100)
        struct.pack_into("=I", queues, params[11], 1)  # the tail of the submission queue
        assert_eq(1, call(enter, ring, 1, 1, 1, None, None))
        assert_eq((-errno.EINVAL,), struct.unpack_from("=i", queues, params[25] + 8))
    os.close(ring)
    assert_errors_line(" EINVAL .*io_uring")


def append_below_limit():
    resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 20, 1 << 20))
    append("t/all", b"three\n")


with Broker():
    make_topic("t")
    append("t/0", b"one\ntwo\n")
    for name in "g", "copy", "direct":
        make_group(name)
    for path in topic("t/0@earliest"), topic("t/all@earliest"), group("g/topics/t"):
        check_fallback(path, b"one\n")
    assert not committed("g", "t")
    check_fallback(topic("t/0.msg"), b"one")
    check_io_uring(topic("t/all"))
    check_fallback(MNT + "/metrics", b"#")
    for path in topic("t/0"), topic("t/all"), group("copy/topics/t@until=end"):
        shutil.copyfile(path, CASE_DIR + "/copy")
        assert_eq(b"one\ntwo\n", run("cat", CASE_DIR + "/copy"), path)

    # With O_DIRECT, every kernel splices by reading the file while it holds the pipe's lock.
    for call in CALLS:
        with opened(group("direct/topics/t"), os.O_RDONLY | os.O_DIRECT) as fd:
            assert_errno("EINVAL", call, fd, os.pipe()[1])
            assert_eq(b"one\ntwo\n", os.read(fd, 100))
            assert_errno("EINVAL", call, fd, os.pipe()[1])
        assert not committed("direct", "t")

    with opened(topic("t/all"), os.O_RDONLY):
        Child(append_below_limit).result()
