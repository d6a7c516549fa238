#!/usr/bin/env python3
# cluster/acls accepts files as people save them, and rejects a bad write as a whole. Rules apply to
# groups of users, reach open files and group members, and survive a reload and a crash.
import os
from collections.abc import Callable

from t import (
    CASE_DIR,
    MNT,
    TOPICFS,
    Broker,
    Child,
    append,
    assert_eq,
    assert_errno,
    assert_errors_line,
    group,
    make_group,
    make_topic,
    read,
    run,
    skip,
    topic,
    wait_until,
)

ACLS = MNT + "/cluster/acls"
ANNA, BOB = 1001, 1002


def write(text: bytes, path: str = ACLS) -> None:
    fd = os.open(path, os.O_WRONLY | os.O_APPEND)
    try:
        os.write(fd, text)
    finally:
        os.close(fd)


def rules() -> list[str]:
    return read("../cluster/acls").decode().splitlines()


def clear() -> None:
    write("".join(f"remove {rule}\n" for rule in rules()).encode())


def as_user(uid: int, call: Callable[..., object], *args: object, groups: tuple = ()) -> object:
    """Makes one call as that user. Files that it opens stay usable."""
    os.setgroups(groups)
    os.setegid(uid)
    os.seteuid(uid)
    try:
        return call(*args)
    finally:
        os.seteuid(0)
        os.setegid(0)


def check_format() -> None:
    write(
        b"\xef\xbb\xbf# billing\r\n\r\n  ALLOW\tUser:anna Read,DescribeConfigs Topic billing.*\r\n"
        b"deny User:* create cluster\r\nallow Group:7 all group a\\ b\\*"
    )
    listed = [
        "allow User:anna read topic billing.*",
        "allow User:anna describe-configs topic billing.*",
        "allow Group:7 all group a\\ b\\*",
        "deny User:* create cluster",
    ]
    assert_eq(listed, rules())
    write("\n".join(listed).encode())
    for name, line, message in (
        ("EINVAL", b"allow anna read topic t", "invalid principal"),
        ("EINVAL", b"allow User:007 read topic t", "invalid principal"),
        ("EINVAL", b"allow User:anna reed topic t", 'unknown operation "reed"'),
        ("EINVAL", b"allow User:anna read topic", "the name is missing"),
        ("EINVAL", b"allow User:anna read topic a*b", "no topic can have the name"),
        ("EINVAL", b"allow User:anna read topic a b", "expected allow.deny"),
        ("ENOENT", b"remove allow User:anna write topic billing.*", "there is no such rule"),
    ):
        assert_errno(name, write, b"allow User:bob read topic t\n" + line + b"\n")
        assert_errors_line("cluster/acls: line 2: " + message)
    assert_eq(listed, rules())
    clear()

    # A line that is split between writes is one rule. After a failure, its rest is not a rule.
    fd = os.open(ACLS, os.O_WRONLY | os.O_APPEND)
    os.write(fd, b"allow User:anna read topic bill")
    assert_eq([], rules())
    os.write(fd, b"ing\n")
    assert_errno("EINVAL", os.write, fd, b"wrong\nremove ")
    assert_errno("EINVAL", os.write, fd, b"allow User:anna write topic billing\n")
    os.close(fd)
    assert_eq(["allow User:anna read topic billing"], rules())
    clear()


def check_teams() -> None:
    write(b"anna uid=%d groups=2000\n" % ANNA, MNT + "/cluster/users")
    write(b"allow Group:2000 all topic billing.*\ndeny NotGroup:2000 all topic billing.*\n")
    as_user(ANNA, os.mkdir, topic("billing.a"), 0o707)
    assert_errno("EACCES", as_user, BOB, os.mkdir, topic("billing.b"))
    assert_errno("EACCES", as_user, BOB, read, "billing.a/0")
    assert_errors_line("uid 1002 has no describe permission on topic billing.a: an ACL denies it")
    as_user(BOB, os.mkdir, topic("billing"))
    as_user(BOB, append, "billing.a/0", b"by a Unix group\n", groups=(2000,))
    assert_errno(
        "EPERM", lambda: as_user(BOB, os.chown, topic("billing.a"), BOB, -1, groups=(2000,))
    )
    as_user(ANNA, os.chown, topic("billing.a"), -1, 2000)
    # A rule can name a Unix account.
    write(b"deny User:daemon read topic billing\n")
    assert_errno("EACCES", as_user, 1, read, "billing/0")
    # `create` on the cluster is the default for all names.
    write(b"deny User:* create cluster\n")
    assert_errno("EACCES", as_user, BOB, os.mkdir, topic("other"))
    assert_errno("EACCES", as_user, BOB, write, b"create other\n", MNT + "/cluster/control")
    as_user(ANNA, os.mkdir, topic("billing.b"))
    clear()


def check_open_files() -> None:
    make_topic("t")
    os.chmod(topic("t"), 0o700)
    grant = b"allow User:anna read,write topic t\n"
    write(grant)
    writer = as_user(ANNA, os.open, topic("t/0"), os.O_WRONLY | os.O_APPEND)
    reader = as_user(ANNA, os.open, topic("t/0@latest"), os.O_RDONLY)
    write(b"allow User:bob read topic t\n")
    run(TOPICFS, "reload", MNT)
    os.write(writer, b"kept\n")
    assert_eq(b"kept\n", os.read(reader, 100))
    with Child(os.read, reader, 100) as waiting:
        wait_until(waiting.is_waiting)
        write(b"remove " + grant)
        assert_errno("EACCES", os.write, writer, b"revoked\n")
        append("t/0", b"secret\n")
        assert_errno("EACCES", waiting.result)
    write(grant)
    assert_eq(b"secret\n", os.read(reader, 100))
    os.close(writer)
    os.close(reader)
    clear()

    # chmod still leaves open files alone.
    os.chmod(topic("t"), 0o777)
    writer = as_user(ANNA, os.open, topic("t/0"), os.O_WRONLY | os.O_APPEND)
    os.chmod(topic("t"), 0o700)
    write(b"allow User:bob read topic t\n")
    os.write(writer, b"after chmod\n")
    write(b"deny User:anna write topic *\n")
    assert_errno("EACCES", os.write, writer, b"denied\n")
    os.close(writer)
    assert_eq(b"kept\nsecret\nafter chmod\n", read("t/0"))
    clear()


def check_member(name: str, revocation: bytes, *settings: str) -> None:
    make_topic(name)
    make_group(name, *settings)
    os.chmod(group(name), 0o777)
    append(name + "/0", b"first\n")
    member = as_user(ANNA, os.open, group(f"{name}/topics/{name}"), os.O_RDONLY)
    assert_eq(b"first\n", os.read(member, 100))
    with Child(os.read, member, 100) as waiting:
        wait_until(waiting.is_waiting)
        write(revocation)
        append(name + "/0", b"secret\n")
        assert_errno("EACCES", waiting.result)
    os.close(member)
    clear()


if os.geteuid():
    skip("needs root")
os.umask(0o022)
os.chmod(CASE_DIR, 0o755)
with Broker("--set", "mount.kernel.permissions=false") as broker:
    check_format()
    check_teams()
    check_open_files()
    for kind in ("topic", "group"):
        denial = f"deny User:anna read {kind} *\n".encode()
        check_member("plain-" + kind, denial)
        check_member("queue-" + kind, denial, "mode=queue")
    write(b"".join(b"allow User:u%d read topic t%d.*\n" % (i, i) for i in range(10000)))
    write(b"allow User:anna read topic t\ndeny User:1002 read topic billing\n")
    before = rules()
    broker.kill()

# If the kernel checks the mode bits too, only the deny rules have an effect.
with Broker("--set", "mount.kernel.permissions=true"):
    assert_eq((10002, before), (len(before), rules()))
    assert_errno("EACCES", as_user, ANNA, read, "t/0")
    assert_errno("EACCES", as_user, BOB, read, "billing/0")
    assert_eq(b"", as_user(ANNA, read, "billing/0"))
