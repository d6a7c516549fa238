#!/usr/bin/env python3
# `create TOPIC NAME=VALUE...` in cluster/control atomically creates a topic with its settings. The
# writer owns the topic, and the topic survives a restart.
from t import *


def control(text, user=None):
    """Makes one write to the control file as this user."""
    def write():
        if user:
            os.setgid(user)
            os.setuid(user)
        with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
            return os.write(fd, text.encode())
    with Child(write) as child:
        return child.result()


with Broker() as broker:
    control("\ufeff\r\ncreate plain\r\n\r\n")  # as some editors save it
    control("create orders  num.partitions=3\tretention.ms=1000000 hot.keys=a=b,c  \r\n")
    assert_eq(b"", read("plain/0"))
    config = read("orders/config").decode()
    for line in ("num.partitions=3", "retention.ms=1000000", "hot.keys=a=b,c"):
        assert f"{line}\n" in config, config
    append("orders/2", b"x\n")
    before = read("orders/config"), os.stat(topic("orders")).st_ino
    for what, errno_name, why in (
            ("create orders", "EEXIST", "topic orders exists"),
            ("create bad retention.m=1", "EINVAL", 'did you mean "retention.ms"'),
            ("create bad num.partitions=0", "EINVAL", "num.partitions"),
            ("create bad x", "EINVAL", ""),
            ("create a/b", "EINVAL", ""), ("create ..", "EINVAL", ""),
            ("create __consumer_offsets retention.ms=5", "EPERM", "reserved"),
            ("create " + "x" * 250, "ENAMETOOLONG", "249"),
            ("create bad\ncreate worse\n", "EINVAL", "only line in its write"),
            ("elect all\ncreate bad\n", "EINVAL", "only line in its write")):
        assert_errno(errno_name, control, what)
        assert_errors_line(f" {errno_name} .*cluster/control: .*{why}")
    assert_eq(["orders", "plain"], sorted(os.listdir(MNT + "/topics")))
    if not os.geteuid():
        control("create theirs", 65534)
        theirs = os.stat(topic("theirs"))
        assert_eq((65534, 65534), (theirs.st_uid, theirs.st_gid))
    broker.restart()
    assert_eq(before[0], read("orders/config"))
    assert_eq(b"x\n", read("orders/2"))
