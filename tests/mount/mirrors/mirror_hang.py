#!/usr/bin/env python3
# flags: slow waits timeout=120
# A broker replaces a topicfs-mirror that has been killed or has stopped responding, and says so.
from sites import *


def link_process():
    (pid,) = child_pids(b.any.pid, "topicfs-mirror")
    return pid


with Site("a") as a, Site("b") as b:
    a.create("t")
    link = b.link(a, "topics=t")
    link.wait_copied(a, "t")
    for number, text in (signal.SIGKILL, b"has exited"), (signal.SIGSTOP, b"does not respond"):
        old = link_process()
        os.kill(old, number)
        a.any.append("topics/t/0", b"x\n")
        link.wait_ends("t", a.ends("t"), 40)
        assert b"topicfs-mirror " + text in b.any.read("errors")
        wait_until(lambda: not os.path.exists(f"/proc/{old}"), what="the old process is gone")
        link.wait(lambda: link.head()["state"] == "running", "the link has recovered")
