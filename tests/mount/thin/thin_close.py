#!/usr/bin/env python3
# After a lost connection, close() succeeds only if the records of its process are known to be
# durable, or if it would not have waited for them anyway.
from balancer import Balancer
from thin import *

APPEND = os.O_WRONLY | os.O_APPEND


def written(name="t/0", data=b"record\n", flags=APPEND):
    fd = os.open(mount.path("topics/" + name), flags)
    os.write(fd, data)
    return fd


def assert_unconfirmed(*descriptors):
    for fd in descriptors:
        assert_errno("EHOSTUNREACH", os.close, fd)


def check_cut():
    offline, online, reported, continued, inherited, duplicated, synced = (
        written() for _ in range(7))
    unended = written(data=b"record\nha")
    os.fsync(synced)
    safe = [synced, written(flags=APPEND | os.O_DSYNC), written("lax/0"),
            written(flags=os.O_RDWR | os.O_APPEND), written("expected/0@0")]
    producers = [written("t/producers/whole"), written("t/producers/unended", b"record\nha")]
    balancer.go_down()
    assert_unconfirmed(offline)
    balancer.cut()
    assert_errno("EHOSTUNREACH", os.fsync, reported)
    os.write(continued, b"later\n")
    Child(lambda: (os.write(inherited, b"child\n"), os.close(inherited))).result(30)
    assert_unconfirmed(online, reported, continued, inherited, os.dup(duplicated), duplicated,
                       unended)
    for fd in *safe, *producers:
        os.close(fd)
    assert re.search(b"EHOSTUNREACH .*topics/t/0: .*on disk", mount.read("errors"))


def check_planned_stop():
    files = written(), written("t/producers/planned")
    gateway.stop()
    gateway.start()
    for fd in files:
        os.close(fd)


with (Broker(), Gateway() as gateway, Balancer([gateway]) as balancer,
      ThinMount("thin", balancer.url) as mount):
    for name in "t", "expected", "lax":
        make_topic(name)
        append(name + "/config", b"sync=false\n" if name == "lax" else b"sync=true\n")
    check_cut()
    check_planned_stop()
