#!/usr/bin/env python3
# flags: follower thin
# Only a file with O_APPEND continues after a rejected line. Its next fsync() and its close() then
# fail. Both rules survive a reload, which for a thin mount is a failover.
from t import *

BAD = b"one\n" + b"L" * 11 + b"\ntwo\n"


def reload() -> None:
    run(TOPICFS, "reload", DATA, cwd="/")
    os.statvfs(MNT)


with Broker():
    for name, between in ("t", lambda: None), ("reloaded", reload):
        make_topic(name, 1, "max.message.bytes=10")
        with opened(topic(name + "/0"), os.O_WRONLY) as fd:
            assert_errno("EMSGSIZE", os.write, fd, BAD)
            between()
            for data in b"good\n", *[BAD] * 10:
                assert_errno("EINVAL" if IS_THIN and between is reload else "EMSGSIZE",
                             os.write, fd, data)
            assert_errors_line(f"topics/{name}/0: only a file with O_APPEND .* reopen the file")
        assert_eq(b"", read(name + "/0"))

        with logger(topic(name + "/0")) as fd:
            assert_errno("EMSGSIZE", os.write, fd, BAD)
            os.fsync(fd)
            os.write(fd, BAD)
            # After a failover, fsync() would also fail for the unsynced records.
            if not IS_THIN:
                between()
            assert_errno("EBADMSG", os.fsync, fd)
            assert_errors_line(f" EBADMSG .*topics/{name}/0: an earlier line .* is missing")
            os.write(fd, b"three\n")
            os.fsync(fd)
            between()
        assert_eq(b"one\ntwo\nthree\n", read(name + "/0"))

    # Neither fsync() nor close() stores the start of a line whose rest was rejected.
    fd = os.open(topic("t/0"), os.O_WRONLY | os.O_APPEND)
    os.write(fd, b"ha")
    assert_errno("EMSGSIZE", os.write, fd, b"lf\n" + BAD)
    assert_errno("EMSGSIZE", os.fsync, fd)
    assert_errno("EMSGSIZE", os.close, fd)
    append("t/0", b"last\n")
    assert_eq(b"one\ntwo\nthree\nlast\n", read("t/0"))
