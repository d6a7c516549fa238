#!/usr/bin/env python3
# flags: slow alone timeout=180 follower
# Not run on a client-only mount: with this many open files, stopping three brokers takes too long.
# A thousand groups of ten members each live on one broker: all are shared out, all are served, and
# the death of a process with a member of each is over in little time.
from t import *

# On the mount of one of three brokers each call goes to another one: a fifth of them there.
GROUPS, MEMBERS = 200 if "TOPICFS_BINARY" in os.environ else 1000, 10


def hold(ready):
    """One member of each group."""
    import resource
    resource.setrlimit(resource.RLIMIT_NOFILE, (GROUPS + 100, GROUPS + 100))
    fds = [os.open(group(f"g{i}/topics/t"), os.O_RDONLY | os.O_NONBLOCK) for i in range(GROUPS)]
    os.write(ready, b"x")
    poller = select.epoll()
    for fd in fds:
        poller.register(fd, select.EPOLLIN)
    while True:
        for fd, _ in poller.poll():
            try:
                while True:
                    os.read(fd, 10000)
            except BlockingIOError:
                pass
            except OSError as e:
                if e.errno != errno.ESTALE:
                    raise


def all_committed(want):
    return all(sum(committed(f"g{i}", "t", p) or 0 for p in range(MEMBERS)) >= want
               for i in range(0, GROUPS, 37))


with Broker():
    make_topic("t", MEMBERS)
    for i in range(GROUPS):
        make_group(f"g{i}")
    ready, theirs = os.pipe()
    children = [Child(hold, theirs) for _ in range(MEMBERS)]
    try:
        got = 0
        while got < MEMBERS:
            assert select.select([ready], [], [], 60)[0], "they do not get ready"
            got += len(os.read(ready, 100))
        wait_until(lambda: all(state(f"g{i}")["state"] == "Stable"
                               for i in range(0, GROUPS, 37)), 60)
        # In a cluster, the coordinators are being spread, and members join each new one.
        for i in range(0, GROUPS, 37):
            wait_until(lambda: sorted(m.get("t", []) for m in shares(f"g{i}").values())
                       == [[p] for p in range(MEMBERS)], 60, f"one partition per member of g{i}")
        for p in range(MEMBERS):
            append(f"t/{p}", b"one\ntwo\n")
        children[0].kill()
        children[0].wait(60)  # It has a thousand files to close.
        for p in range(MEMBERS):
            append(f"t/{p}", b"three\n")
        wait_until(lambda: all(len(shares(f"g{i}")) == MEMBERS - 1
                               for i in range(0, GROUPS, 37)), 60)
        wait_until(lambda: all_committed(3 * MEMBERS), 60)
    finally:
        for child in children:
            if child.status is None:
                child.kill()
                child.wait(60)
    wait_until(lambda: all(state(f"g{i}")["state"] == "Empty" for i in range(0, GROUPS, 37)), 30)
