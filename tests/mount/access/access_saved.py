#!/usr/bin/env python3
# cluster/acls, users and quotas report a line that an editor has left out, have a size for tar, and
# accept every line end.
from t import *

FILES = {"acls": (b"allow User:anna read topic t", b"allow User:ben write topic t"),
         "users": (b"anna uid=5001", b"ben uid=5002"),
         "quotas": (b"user=anna producer_byte_rate=1000", b"user=ben producer_byte_rate=1000")}


def save(path, text, flags=os.O_TRUNC):
    with opened(path, os.O_WRONLY | flags) as fd:
        if not flags:
            os.ftruncate(fd, 0)
        os.write(fd, text)


def wait_reports(name, cnt):
    wait_until(lambda: len(errors_lines(f"cluster/{name}: ")) == cnt)
    return errors_lines(f"cluster/{name}: ")[-1]


with Broker():
    for name, (anna, ben) in FILES.items():
        path = f"{MNT}/cluster/{name}"
        append("../cluster/" + name, anna + b"\r" + ben + b"\r")
        text = read("../cluster/" + name)
        assert_eq(2, text.count(b"\n"), text)
        assert_eq(text, run(f"tar c -C ../cluster {name} | tar xO"))
        save(path, b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n"))
        for cnt, flags in (1, os.O_TRUNC), (2, 0):
            save(path, text.splitlines(True)[0], flags)
            assert re.search(r"\(1\).*: remove .*ben", wait_reports(name, cnt))
        save(path, b"")
        assert "(2)" in wait_reports(name, 3)
        assert_eq(text, read("../cluster/" + name))
        removal = re.search(r": (remove .*)", errors_lines()[-1])[1]
        append("../cluster/" + name, removal.encode() + b"\n")
        assert_eq(len(text.splitlines(True)[1]), os.stat(path).st_size)
    assert_errno("EINVAL", append, "../cluster/acls", b"\r\n\rnonsense\r\n")
    assert_errors_line("cluster/acls: line 3: ")
