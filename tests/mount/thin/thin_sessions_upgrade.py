#!/usr/bin/env python3
"""Thin clients of both releases work during an upgrade from 0.4.0. Once it is finalized, an open
stream starts to roam, even through a gateway of 0.4.0."""

import json
import os

from balancer import Balancer
from beside import Beside
from t import DATA, TOPICFS, Broker, append, assert_eq, get, make_group, make_topic, wait_until
from thin import ThinMount, gateway_options
from three import release

OLD = release("47e0a9ce")


def names(group):
    return [member["member_id"] for member in json.loads(get(group + "/state"))["members"]]


def read_both(wanted):
    assert_eq(wanted, [os.read(fd, 2) for fd in files])


broker = Broker.__new__(Broker)
broker.binary = OLD
broker.__init__("--set", "upgrade.finalize=manual")
make_topic("t")
append("t/0", b"1\n2\n3\n4\n")
make_group("old")
make_group("new")
with broker, Beside("http", "--data", DATA, *gateway_options(), mount=None, binary=OLD) as gateway:
    with Balancer([gateway]) as balancer:
        old, new = ThinMount("old", balancer.url), ThinMount("new", balancer.url)
        old.argv[0] = OLD
        with old, new:
            files = [os.open(mount.path(f"groups/{name}/topics/t"), os.O_RDONLY)
                     for mount, name in ((old, "old"), (new, "new"))]
            read_both([b"1\n", b"1\n"])
            balancer.cut()
            wait_until(lambda: not names("old") and not names("new"))
            read_both([b"1\n", b"1\n"])
            broker.stop()
            broker.binary = TOPICFS
            broker.start()
            read_both([b"1\n", b"1\n"])
            # Until now, a downgrade must be possible.
            balancer.cut()
            wait_until(lambda: not names("old") and not names("new"))
            append("../cluster/control", b"finalize\n")
            read_both([b"1\n", b"1\n"])
            before = names("new")
            balancer.cut()
            wait_until(lambda: not names("old"))
            read_both([b"1\n", b"2\n"])
            assert_eq(before, names("new"))
            for descriptor in files:
                os.close(descriptor)
