#!/usr/bin/env python3
# flags: slow
# A long line is sent in two writes, and the broker is killed while the second write waits for the
# other brokers. The record is stored intact.
from three import *

BEGIN, END = b"a" * 700000, b"b\n"
# Enough additional data in flight that the kernel cannot buffer it all for a stopped broker.
OTHER, OTHER_CNT = b"c" * 1000000 + b"\n", 12


def append(path):
    return cluster[1].append(path, OTHER)


with Cluster() as cluster, contextlib.ExitStack() as stack:
    os.mkdir(cluster[1].path("topics/t"))
    with open(cluster[1].path("topics/t/config"), "w", encoding="utf-8") as f:
        f.write("num.partitions=3\n")  # Each broker leads one.
    cluster.wait_in_sync("t")
    name = "topics/t/" + next(part["partition"] for part in cluster[1].status("t")
                              if part["leader"] != "1")
    fd = stack.enter_context(opened(cluster[1].path(name), os.O_WRONLY | os.O_APPEND))
    assert_eq(len(BEGIN), os.write(fd, BEGIN))
    others = [node.pid for node in cluster if node.number != 1]
    for pid in others:
        os.kill(pid, signal.SIGSTOP)
    writers = [stack.enter_context(Child(append, name)) for _ in range(OTHER_CNT)]
    for writer in writers:
        wait_until(lambda: sleep_in_mount(writer.pid), 10, "a write waits")
    writers.append(stack.enter_context(Child(os.write, fd, END)))
    wait_until(lambda: sleep_in_mount(writers[-1].pid), 10, "the line's end waits")
    os.statvfs(cluster[1].mnt)  # Earlier requests have now reached the broker.
    os.kill(cluster[1].pid, signal.SIGKILL)
    for pid in others:
        os.kill(pid, signal.SIGCONT)
    for writer in writers:
        writer.result(40)
    lines = cluster[1].read(name).splitlines(True)
    assert_eq([OTHER[:9]] * OTHER_CNT + [BEGIN[:9]], sorted((line[:9] for line in lines),
                                                            reverse=True))
    assert BEGIN + END in lines
