#!/usr/bin/env python3
# flags: waits
# `reverse` does not give up just after it has made the source read-only.
import concurrent.futures

from sites import *

TIMEOUT_S = 5


def check_after_truncation():
    """The mirror ends where it ended before `demote` truncated it, and needs another sync."""
    a.any.append("topics/t/0", b"0\n1\n")
    to_b.wait_copied(a, "t")
    to_b.do("failover t")
    a.any.append("topics/t/0", b"on a\n")
    b.any.append("topics/t/0", b"on b\n")
    to_a.do("demote t")
    to_a.do("reverse t")
    a.any.append("topics/t/0", b"back\n")
    to_b.wait_copied(a, "t")


def check_after_slow_start():
    """The source responds only when the timeout has already passed."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        os.kill(a.any.pid, signal.SIGSTOP)
        try:
            command = pool.submit(to_b.do, "reverse t")
            to_b.wait(lambda: to_b.head()["command"] == "reverse", "the command has started")
            late = float(to_b.rows("t")[0]["fetch_age_seconds"]) + TIMEOUT_S
            to_b.wait(lambda: float(to_b.rows("t")[0]["fetch_age_seconds"]) > late, "it is late")
        finally:
            os.kill(a.any.pid, signal.SIGCONT)
        command.result()
    b.any.append("topics/t/0", b"again\n")
    to_a.wait_copied(b, "t")


# Together, a's two timeouts end before its periodic sync, which would hide a missing one.
with Site("a", 1, "--set", "request.timeout.ms=10000") as a, Site("b") as b:
    a.create("t")
    settings = "topics=t", f"promote.timeout.ms={TIMEOUT_S * 1000}"
    to_b, to_a = b.link(a, *settings), a.link(b, *settings)
    check_after_truncation()
    check_after_slow_start()
