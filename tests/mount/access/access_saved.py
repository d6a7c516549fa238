#!/usr/bin/env python3
# flags: follower thin
# cluster/acls, users and quotas cannot be overwritten, have a size for tar, and accept every line
# end.
from t import *

FILES = {"acls": (b"allow User:anna read topic t", b"allow User:ben write topic t"),
         "users": (b"anna uid=5001", b"ben uid=5002"),
         "quotas": (b"user=anna producer_byte_rate=1000", b"user=ben producer_byte_rate=1000")}

with Broker():
    for name, (anna, ben) in FILES.items():
        path = f"{MNT}/cluster/{name}"
        with opened(path, os.O_WRONLY | os.O_TRUNC) as fd:
            os.write(fd, anna + b"\r" + ben + b"\r")
        text = read("../cluster/" + name)
        assert_eq(2, text.count(b"\n"), text)
        assert_eq(text, run(f"tar c -C ../cluster {name} | tar xO"))
        append("../cluster/" + name, b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n"))
        for flags in os.O_WRONLY, os.O_WRONLY | os.O_TRUNC, os.O_RDWR | os.O_TRUNC:
            assert_errno("EPERM", os.open, path, flags)
        assert_errors_line(f" EPERM .*cluster/{name}: .*append-only.*`remove`")
        first, second = text.splitlines(True)
        with opened(path, os.O_RDWR) as fd:
            os.write(fd, first)
            for size in len(first), 0:
                assert_errno("EPERM", os.ftruncate, fd, size)
        assert_errno("EPERM", os.truncate, path, 0)
        assert_eq(text, read("../cluster/" + name))
        run(TOPICFS, "file", DATA if IS_THIN else MNT, "write", "cluster/" + name,
            stdin=b"remove %s\n" % (b"anna" if name == "users" else anna))
        assert_eq(len(second), os.stat(path).st_size)
    assert_errno("EINVAL", append, "../cluster/acls", b"\r\n\rnonsense\r\n")
    assert_errors_line("cluster/acls: line 3: ")
