#!/usr/bin/env python3
# A user who may only write a topic cannot read a key or look up its value, but can replace it.
from t import *


def as_writer():
    os.setgroups([])
    os.setgid(1234)
    os.setuid(1234)
    append("t/keys/k/all", b"more\n")
    assert_errno("EACCES", read, "t/keys/k/all")
    for key in "k", "none":
        assert_errno("EACCES", os.stat, topic(f"t/keys/{key}/value"))
        assert_errno("EACCES", read, f"t/keys/{key}/value")
        assert not os.access(topic(f"t/keys/{key}/value"), os.F_OK)
    for name in "t/keys", "t/keys/%k%":
        assert_errno("EACCES", os.listdir, topic(name))
    assert_errno("EACCES", read, "t/keys/%k%/values.json")
    with open(topic("t/keys/own/value"), "w", encoding="utf-8") as f:
        f.write("set")
    os.unlink(topic("t/keys/own/value"))


def as_reader():
    os.setuid(1234)
    assert_eq(b"more\n", read("t/keys/k/value"))
    assert_errno("EACCES", append, "t/keys/new/all@0", b"x\n")
    assert_eq(["set", None], [r["value"] for r in records("t/keys/own/all.json")])
    assert_errno("EACCES", os.unlink, topic("t/keys/k/value"))
    for key in "k", "none":
        assert_errno("EACCES", open, topic(f"t/keys/{key}/value"), "wb")


def lose_permission():
    """The names of keys are records, so `describe` is not enough, even for an open listing."""
    os.seteuid(1234)
    listing, values = os.scandir(topic("t/keys")), os.open(topic("t/keys/%%/values.json"), 0)
    os.seteuid(0)
    append("../cluster/acls", b"deny User:1234 read topic t\n")
    os.seteuid(1234)
    assert_errno("EACCES", list, listing)
    assert_errno("EACCES", os.read, values, 999)
    assert_errno("EACCES", os.listdir, topic("t/keys"))


if os.geteuid():
    skip("this case needs a second user")
with Broker():
    make_topic("t", 1, "key.index=true")
    os.chmod(topic("t"), 0o733)
    Child(as_writer).result()
    os.chmod(topic("t"), 0o755)
    Child(as_reader).result()
    Child(lose_permission).result()
