#!/usr/bin/env python3
# flags: follower remote thin
# An offset past the end of the log belongs to another log or to lost records. In every format, the
# read fails once with ESTALE and an error message, and then resumes at the end. A read exactly at
# the end waits.
from t import *

with Broker():
    make_topic("t")
    append("t/0", b"0\n1\n2\n")
    for suffix in ("", ".lines", ".json", ".msg"):
        end = json.loads(read("t/0.json").splitlines()[-1])["offset"] + 1
        name = f"{end + 7}{suffix}"
        with opened(topic(f"t/0@{name}"), os.O_RDONLY | os.O_NONBLOCK) as fd, \
                opened(topic(f"t/0@{end}{suffix}"), os.O_RDONLY | os.O_NONBLOCK) as at_end:
            p = select.poll()
            p.register(fd, select.POLLIN)
            assert p.poll(5000), "an ESTALE is due"
            assert_errno("ESTALE", os.read, fd, 1000)
            assert_errors_line(rf" ESTALE .* topics/t/0@{re.escape(name)}: the log ended at {end},")
            assert_errno("EAGAIN", os.read, fd, 1000)
            assert_errno("EAGAIN", os.read, at_end, 1000)
            append("t/0", b"next\n")
            got = os.read(fd, 1000)
            assert b"next" in got, got
            assert_eq(got, os.read(at_end, 1000))
        # Records appended between the open and the first read are delivered too.
        with opened(topic(f"t/0@{end + 100}{suffix}"), os.O_RDONLY | os.O_NONBLOCK) as fd:
            append("t/0", b"x\n" * 200)
            assert_errno("ESTALE", os.read, fd, 1000)
            got = os.read(fd, 1000)
            assert (b'"offset":%d,' % (end + 1) in got) if suffix == ".json" else got[:1] == b"x"
        for to in ("", f"{end + 10000}", "5"):
            with opened(topic(f"t/0@{end + 5000}..{to}{suffix}"), os.O_RDONLY) as fd:
                assert_errno("ESTALE", os.read, fd, 1000)
                assert_eq(b"", os.read(fd, 1000), "a range from there is empty")
