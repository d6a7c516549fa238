#!/usr/bin/env python3
# An entry of the trash keeps the rules that it had, also after a restart, and its schemas.
import os

from t import (CASE_DIR, MNT, Broker, Child, append, assert_errno, assert_errors_line, configure,
               make_topic, run, skip, topic)
from trash import KEEPS, contents, control, delete

OPTIONS = (*KEEPS, "--set", "mount.kernel.permissions=false")


def can_read(uid: int, path: str) -> bool:
    def attempt() -> bool:
        os.setgid(uid)
        os.setuid(uid)
        try:
            return bool(contents(path))
        except PermissionError:
            return False
    return Child(attempt).result(60)


def rules(*lines: str) -> None:
    append("../cluster/acls", "".join(line + "\n" for line in lines).encode())


def deleted(name: str, mode: int) -> str:
    make_topic(name)
    os.chmod(topic(name), mode)
    append(name + "/0", b"salary\n")
    return delete(name)


if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
with Broker(*OPTIONS):
    DENIALS = "deny User:2001 read topic pay", "deny Group:2002 read topic p*"
    rules(*DENIALS, "deny User:2001 all group g")
    make_topic("input")
    append("input/0", b"x\n")
    run("mkdir ../groups/g; echo input 0 1 > ../groups/g/commit")
    pay, group = deleted("pay", 0o755), delete("g", "groups")
    rules(*("remove " + rule for rule in DENIALS), "remove deny User:2001 all group g")
    assert not can_read(2001, pay + "/0")
    rules("allow User:2001 read topic private")
    private = deleted("private", 0o700)
    rules("allow User:2002 read topic private")

with Broker(*OPTIONS):
    assert [can_read(uid, pay + "/0") for uid in (2001, 2002, 2003)] == [False, False, True]
    assert [can_read(uid, group + "/config") for uid in (2001, 2002)] == [False, True]
    assert [can_read(uid, private + "/0") for uid in (2001, 2002)] == [True, False]
    rules("remove allow User:2001 read topic private")
    assert not can_read(2001, private + "/0")

    assert_errno("EACCES", os.rename, pay, topic("pay"))
    for missing in "deny User:2001 read topic old", "deny Group:2002 read topic old":
        assert_errno("EACCES", os.rename, pay, topic("old"))
        assert_errors_line(missing)
        rules(missing)
    os.rename(pay, topic("old"))
    rules("remove deny User:2001 read topic old")
    assert can_read(2001, topic("old/0"))

    # Too many rules to copy close the entry.
    rules(*(f"deny User:{uid} read topic crowded" for uid in range(3000, 3400)))
    assert not can_read(2003, deleted("crowded", 0o755) + "/0")

    run("""mkdir ../schemas/s; echo '{"type":"string"}' > ../schemas/s/1""")
    configure("old", "schema=s")
    entry = os.path.basename(delete("old"))
    assert_errno("EBUSY", os.unlink, MNT + "/schemas/s/1")
    assert_errors_line(entry + " .*purge")
    control("purge " + entry)
    os.unlink(MNT + "/schemas/s/1")
