#!/usr/bin/env python3
# flags: follower remote thin
# A commit for the records of a deleted topic fails, instead of skipping those of its successor.
import os

from t import (Broker, append, assert_eq, assert_errno, assert_errors_line, committed, group,
               make_group, make_topic, opened, put, topic, wait_until)
from web import Web, refused

POLL = "topics/t/messages?group_id=web&client_id=w"
COMMIT = {"topic": "t", "partitions": [{"partition": i, "offset": 3} for i in range(2)]}


def create(word: bytes) -> None:
    make_topic("t", 2)
    for i in range(2):
        append(f"t/{i}", (word + b"\n") * 4)


def receive(fd: int, word: bytes) -> None:
    text = b""
    while text.count(word) < 8:
        text += os.read(fd, 4096)


with Broker(), Web() as web:
    create(b"old")
    for name in "files", "rejects", "later":
        make_group(name, "commit=manual")
    wait_until(lambda: b"old" in web.get(POLL).body)
    with opened(group("later/topics/t"), os.O_RDONLY) as stream:
        receive(stream, b"old")
    with (opened(group("files/topics/t"), os.O_RDONLY) as stream,
          opened(group("rejects/topics/t"), os.O_RDONLY) as other):
        receive(stream, b"old")
        receive(other, b"old")
        os.rmdir(topic("t"))
        create(b"new")
        refused(409, web.post("consumer-groups/web/offsets", COMMIT), "deleted and created again")
        assert_errno("ESTALE", put, "rejects/reject", "t 0 0\n")
        # A stream has not received these records, so a repetition fails too.
        for _ in range(2):
            assert_errno("ESTALE", put, "files/commit", "t 0 3\nt 1 3\n")
        assert_errors_line("t was deleted and created again")
        for name in "web", "files", "rejects":
            assert not any(committed(name, "t", i) for i in range(2)), name
    with opened(group("files/topics/t"), os.O_RDONLY) as stream:
        receive(stream, b"new")
        put("files/commit", "t 0 3\nt 1 3\n")
    assert_eq(200, web.post("consumer-groups/web/offsets", COMMIT).status)
    # No member of this group has seen the deleted topic.
    with opened(group("later/topics/t"), os.O_RDONLY) as stream:
        receive(stream, b"new")
        put("later/commit", "t 0 3\nt 1 3\n")
    for name in "web", "files", "later":
        assert_eq([3, 3], [committed(name, "t", i) for i in range(2)], name)
