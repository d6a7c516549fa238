#!/usr/bin/env python3
# flags: follower remote thin
# A transaction does not commit its offsets if its output could not be opened. Another user's
# failure has no such effect.
import os

from quotas import ANNA, BOB, as_user, prepare_users
from t import (IS_THIN, MNT, Broker, append, assert_eq, assert_errno, get, make_group, make_topic,
               opened, read, topic)

ID = MNT + "/transactions/w"


def write(name: str, text: bytes) -> None:
    with open(f"{ID}/{name}", "ab", buffering=0) as f:
        f.write(text)


def check(control: int, error: str, name: str) -> None:
    os.write(control, b"begin\n")
    assert_errno(error, write, name, b"lost\n")
    write("offsets/g", b"in 0 1\n")
    assert_errno("ECANCELED", os.write, control, b"commit\n")
    os.write(control, b"abort\n")


def work() -> None:
    make_group("g", "commit=manual")
    os.mkdir(ID)
    with opened(ID + "/control", os.O_RDWR) as control:
        for name in ("topics/missing/0", "offsets/missing", "topics/out/7", "topic/out/0",
                     "topics/out/keys/k/all"):
            check(control, "ENOENT", name)
        for name in () if IS_THIN else ("read-only", "closed"):
            check(control, "EACCES", f"topics/{name}/0")
    assert b"1" not in get("g/offsets/in/0").encode()


prepare_users()
with Broker():
    for each, mode in ("in", 0o777), ("out", 0o777), ("read-only", 0o755), ("closed", 0o700):
        make_topic(each)
        os.chmod(topic(each), mode)
    append("in/0", b"order\n")
    if IS_THIN:
        work()
    else:
        as_user(ANNA, work)
    with opened(ID + "/control", os.O_RDWR) as fd:
        os.write(fd, b"begin\n")
        for name in ".git", "topics/.git", "topics/HEAD", "topics/out/HEAD":
            assert not os.path.exists(f"{ID}/{name}")
        if not IS_THIN:
            as_user(BOB, assert_errno, "ENOENT", write, "topics/missing/0", b"")
        write("topics/out/0", b"bill\n")
        os.write(fd, b"commit\n")
    assert_eq(b"bill\n", read("out/0"))
