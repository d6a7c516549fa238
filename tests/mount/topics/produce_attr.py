#!/usr/bin/env python3
# flags: follower remote thin
# truncate to the present size, utimens, and chmod or chown that change nothing succeed and do
# nothing; any other size is EPERM. Through a file that is open for
# writing chmod and chown do nothing either, or copies would store their records and fail then.
import shutil
from t import *

with Broker():
    make_topic("t")
    append("t/0", b"one\ntwo\n")
    path = topic("t/0")
    with opened(path, os.O_RDWR) as fd:
        os.truncate(path, 8)
        os.ftruncate(fd, 8)
        for size in (0, 1, 7, 9, 1 << 40):
            assert_errno("EPERM", os.truncate, path, size)
            assert_errno("EPERM", os.ftruncate, fd, size)
        os.utime(path)
        os.utime(fd, (1, 1))
        os.fchmod(fd, os.stat(path).st_mode & 0o7777)
        os.fchown(fd, os.getuid(), os.getgid())
        os.fchown(fd, -1, -1)
        mode = os.stat(path).st_mode
        os.fchmod(fd, 0o600)
        os.fchown(fd, 12, 34)
        assert_eq(mode, os.stat(path).st_mode)
        assert_eq(os.getuid(), os.fstat(fd).st_uid)
        assert_errno("EPERM", os.chmod, path, 0o600)
        assert_errno("EPERM", os.chown, path, 12, 34)
        try:
            os.posix_fallocate(fd, 0, 100)
            fail("fallocate succeeded")
        except OSError as e:
            assert e.errno in (errno.EOPNOTSUPP, errno.EPERM, errno.ENOSYS, errno.ESPIPE), e
    assert_errors_line(r" EPERM uid=\d+ pid=\d+ tid=\d+ topics/t/0: .*truncate")
    assert os.stat(path).st_mtime > 1000, "utimens did nothing"
    for view in ("0@latest", "config"):
        os.truncate(topic("t/" + view), 0)
    run("touch t/0; chmod 755 t || :")
    assert_eq(b"one\ntwo\n", read("t/0"))
    assert_errno("ENOTSUP", os.setxattr, path, "user.x", b"1")
    with opened(path, os.O_RDONLY) as fd:
        assert_errno("EPERM", os.fchmod, fd, 0o600)
    with open(CASE_DIR + "/file", "w", encoding="utf-8") as f:
        f.write("copied\n")
    os.chmod(CASE_DIR + "/file", 0o640)
    make_topic("copies", 3)
    run(f"cp -p '{CASE_DIR}/file' copies/0; cp -a '{CASE_DIR}/file' copies/1")
    shutil.copyfile(CASE_DIR + "/file", topic("copies/2"))
    assert_eq(b"copied\n" * 3, read("copies/all"))
    # pwrite anywhere appends, as O_APPEND does.
    with opened(path, os.O_RDWR) as fd:
        os.pwrite(fd, b"three\n", 0)
        os.pwrite(fd, b"four\n", 1 << 30)
    assert_eq(b"one\ntwo\nthree\nfour\n", read("t/0"))
