#!/usr/bin/env python3
# flags: follower remote thin
# Readers, pollers and watchers of a key get its records, and other keys do not disturb them.
from families import Follower
from t import *
from watchers import Watcher


def delete_records():
    run("echo delete-records t 0 latest > ../cluster/control")
    wait_until(lambda: not read("t/0"))


def is_readable(fd):
    return bool(select.select([fd], [], [], 0)[0])


with Broker():
    make_topic("t", 1, "key.index=true")
    append("t/keys/b/all", b"first\n")
    quiet = [Watcher(topic("t/keys/a" + name)) for name in ("", "/all.json")]
    busy = [Watcher(topic("t/keys/b" + name)) for name in ("", "/all", "/value")]
    with (opened(topic("t/keys/a/all@0"), os.O_RDONLY) as fd,
          Follower("cat", topic("t/keys/a/all@earliest")) as idle,
          Follower("cat", topic("t/keys/b/all@earliest")) as active):
        for value in b"x\n", b"y\n", b"z\n":
            append("t/keys/b/all", value)
            active.wait_for(value)
            for watcher in busy:
                watcher.wait()
            # A remote partition can wake its readers while it learns the end of the log.
            seen = [watcher.take() for watcher in quiet]
            assert not is_readable(fd)
        assert_eq([set(), set()], seen)
        append("t/by-key/a", b"mine\n")
        assert select.select([fd], [], [], 30)[0]
        assert_eq([b"mine\n"] * 2, [os.read(fd, 99), idle.wait_for(b"\n")])
        quiet[0].wait("all", "value")
        quiet[1].wait()

        # A reader ignores the deletion of other keys, but reports that of its own unread record.
        append("t/keys/b/all", b"deleted\n")
        active.wait_for(b"deleted\n")
        delete_records()
        append("t/keys/a/all", b"unread\n")
        assert_eq(b"mine\nunread\n", idle.wait_for(b"unread\n"))
        delete_records()
        assert_errno("ESTALE", os.read, fd, 99)

        with opened(topic("t/keys/a/all"), os.O_WRONLY | os.O_APPEND) as writer:
            configure("t", "key.index=false")
            assert_errno("ENOTSUP", os.write, writer, b"x\n")
        idle.wait_for(b"Operation not supported\n")
    configure("t", "key.index=true")
    append("t/keys/a/all", b"last\n")
    with Follower("cat", topic("t/keys/a/all@-1")) as idle:
        idle.wait_for(b"last\n")
        os.rmdir(topic("t"))
        idle.wait_for(b"No such device\n")
    entry, = os.listdir(MNT + "/trash/topics")
    assert_eq(b"last\n", read(f"../trash/topics/{entry}/keys/a/value"))
    os.rename(f"{MNT}/trash/topics/{entry}", topic("t"))
    assert_eq(b"last\n", read("t/keys/a/all"))
