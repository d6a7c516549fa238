#!/usr/bin/env python3
# flags: slow waits timeout=150
# Followers on a thin mount outlast an outage in which other calls time out, and print each record
# once.
from pathlib import Path

from families import PROGRAMS, Follower
from thin import *

TAILS = ("tail",), (PROGRAMS["busybox"], "tail"), (PROGRAMS["uutils"], "tail")

if not all(map(os.path.exists, PROGRAMS.values())):
    skip("make test-slow installs busybox and uutils")
with (Broker(), Gateway() as gateway, ThinMount("thin", gateway.url) as mount,
      contextlib.ExitStack() as stack):
    make_topic("t")
    append("t/0", b"before\n")
    followers = [stack.enter_context(Follower(*tail, option, mount.path("topics/t/" + name)))
                 for tail in TAILS for option in ("-f", "-F") for name in ("0", "all")
                 if name == "0" or len(tail) == 1]
    for follower in followers:
        follower.wait_for(b"before\n")
    # `tail -F` opens its file by name as soon as it has not grown for a while.
    followers.append(stack.enter_context(Follower(
        "tail", "-F", "-s0.01", "--max-unchanged-stats=0", mount.path("topics/t/0"))))
    followers[-1].wait_for(b"before\n")

    def reopen_by_name():
        with opened(mount.path("topics/t/0"), os.O_RDONLY):
            os.kill(os.getpid(), signal.SIGSTOP)
            return mount.read("topics/t/0")

    reopener = stack.enter_context(Child(reopen_by_name))
    wait_until(lambda: is_stopped(reopener.pid))
    gateway.kill()
    reopener.kill(signal.SIGCONT)
    # The kernel queues all lookups of one name behind the first, which may be a follower's.
    for pid in reopener.pid, followers[0].process.pid:
        wait_until(lambda: sleep_in_mount(pid)
                   or "d_alloc_parallel" in Path(f"/proc/{pid}/stack").read_text())
    assert_errno("EHOSTUNREACH", os.stat, mount.path("topics/t/config"))
    append("t/0", b"after\n")
    gateway.start()
    assert_eq(b"before\nafter\n", reopener.result(30))
    for follower in followers:
        assert_eq(b"before\nafter\n", follower.wait_for(b"after\n"), follower.argv)
