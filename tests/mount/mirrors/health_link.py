#!/usr/bin/env python3
# flags: slow waits
# `health` reports a link whose source is down, and what that means for its mirrors.
from health import await_clear, await_problem, problems
from quotas import as_user
from sites import *

with Site("a") as a, Site("b") as b:
    a.create("t")
    a.any.append("topics/t/0", b"record\n")
    link = b.link(a, "topics=t", "groups=.*", "sync.interval.ms=10")
    link.wait_copied(a, "t")
    mnt = b.any.mnt
    source = a.any
    source.stop()
    link.configure("request.timeout.ms=100")
    await_problem("link-failing", "links/l", "127.0.0.1", mnt)
    await_problem("mirror-not-fetching", "topics/t", mount=mnt)
    await_problem("mirror-lag", "topics/t", mount=mnt)
    await_problem("mirror-offsets-stale", "links/l", mount=mnt)
    if os.getuid() == 0:
        os.chmod(b.any.path("topics/t"), 0o755)
        b.any.append("cluster/acls", b"allow User:3001 describe cluster\n")
        assert "links/l" in str(as_user(3001, problems, mnt))
        # A cached scan can still have the topic's previous mode.
        wait_until(lambda: "topics/t" in str(as_user(3000, problems, mnt)))
        seen = str(as_user(3000, problems, mnt))
        assert "topics/t" in seen and not re.search(r"links?[ /]l\b", seen), seen
    source.start()
    source.wait_ready()
    link.configure("request.timeout.ms=2000")
    await_clear("link-failing", mount=mnt)
    await_clear("mirror-not-fetching", mount=mnt)
    await_clear("mirror-lag", mount=mnt)
    await_clear("mirror-offsets-stale", mount=mnt)
