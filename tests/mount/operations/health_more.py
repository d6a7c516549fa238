#!/usr/bin/env python3
# With more problems than a broker lists, a user's `more` line counts no hidden object, and another
# user's many problems do not hide the user's own.
from health import await_problem, matching
from quotas import as_user
from three import *

if os.geteuid():
    skip("needs root")
NAME, CROWD = "group-lost-records", 230


def add_group(name, uid):
    os.mkdir(group(name), 0o700)
    os.chown(group(name), uid, uid)
    put(name + "/commit", "t 0 1\n")


def seen_by(uid, mount):
    return [p.object for p in as_user(uid, matching, NAME, None, mount)]


ports = free_ports(1)
with Broker("--listen", f"127.0.0.1:{ports[0]}"), Mount("c", ports) as client:
    make_topic("t")
    append("t/0", b"x\n" * 3)
    # One of the two small owners comes last, in whichever direction the broker scans.
    add_group("a", 3001)
    for number in range(CROWD):
        add_group(f"crowd{number}", 3000)
    add_group("z", 3002)
    append("../cluster/control", b"delete-records t 0 3\n")
    for mnt in MNT, client.mnt:
        await_problem(NAME, "more", f"at least {CROWD + 2 - 20} ", mnt)
        assert_eq([], seen_by(3003, mnt))
        wait_until(lambda m=mnt: seen_by(3001, m) == ["groups/a"], 30)
        wait_until(lambda m=mnt: seen_by(3002, m) == ["groups/z"], 30)
        wait_until(lambda m=mnt: seen_by(3000, m)[20:] == ["more"], 30)
