#!/usr/bin/env python3
# A user who may only write a topic cannot read a key, or look up its value.
from t import *


def as_writer():
    os.setgroups([])
    os.setgid(1234)
    os.setuid(1234)
    append("t/keys/k/all", b"more\n")
    assert_errno("EACCES", read, "t/keys/k/all")
    for key in "k", "none":
        assert_errno("EACCES", os.stat, topic(f"t/keys/{key}/value"))


def as_reader():
    os.setuid(1234)
    assert_eq(b"more\n", read("t/keys/k/value"))
    assert_errno("EACCES", append, "t/keys/new/all@0", b"x\n")


if os.geteuid():
    skip("this case needs a second user")
with Broker():
    make_topic("t", 1, "key.index=true")
    os.chmod(topic("t"), 0o733)
    Child(as_writer).result()
    os.chmod(topic("t"), 0o755)
    Child(as_reader).result()
