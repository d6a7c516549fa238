#!/usr/bin/env python3
# flags: slow timeout=180
# Each family's tail -f follows a large JSON file, also across a reload and a crash.
from families import *

with Broker() as broker, contextlib.ExitStack() as stack:
    make_topic("t")
    for _ in range(70):
        append("t/0", (b"x" * 999 + b"\n") * 1000)
    append("t/0", b"old\n")
    with opened(topic("t/0.json"), os.O_RDONLY) as fd:
        assert os.fstat(fd).st_size > 70000 * 1000
    tails = []
    for name in "gnu", "busybox", "uutils":
        with family(name):
            tails.append(stack.enter_context(Follower("tail", "-fn1", topic("t/0.json"))))

    def check():
        wanted = read("t/0@70000...json")
        for tail in tails:
            assert_eq(wanted, tail.wait_for(wanted))

    check()
    allow_log("signal 9|SIGKILL|killed")
    for event in (os.getpid, lambda: run("echo reload > ../cluster/control"),
                  lambda: os.kill(broker.pid, signal.SIGKILL)):
        event()
        append("t/0", b"new\n")
        check()
