#!/usr/bin/env python3
# flags: slow timeout=120
# Brokers of both clusters and the link's processes are killed, restarted and moved under load.
# Every record arrives once, a chain copies it on, and promote waits for the writers to stop.
import threading

from sites import *


def link_processes(node):
    return child_pids(node.pid, "topicfs-mirror")


def write(is_done):
    number = 0
    while not is_done.is_set():
        a[1].append(f"topics/t/{number % 3}", b"%d\n" % number * 20)
        number += 1
        is_done.wait(0.002)


def wait_progress():
    ends = a.ends("t")
    link.wait(lambda: all(int(row["end"] or 0) > end for row, end in zip(link.rows("t"), ends)),
              "every partition makes progress")


with Site("a", 3) as a, Site("b", 3) as b, Site("c") as c:
    a.create("t", 3)
    link = b.link(a, "topics=t", "topic.segment.bytes=16384")
    chain = c.link(b, "topics=t")
    link.wait_state("t", *["mirroring"] * 3)
    done = threading.Event()
    writer = threading.Thread(target=write, args=(done,))
    writer.start()
    try:
        for node in b.controller(), a[2], b[2], a[3]:
            wait_progress()
            node.kill()
            wait_progress()
            node.start()
            node.wait_ready()
            for site in a, b:
                site.wait_in_sync("t")
        b[3].reload()
        for pid in link_processes(b.controller()):
            os.kill(pid, signal.SIGKILL)
        wait_progress()
        b.any.append("topics/t/config", b"replication.factor=2\n")
        wait_progress()
        for node in b:
            assert_errno("EROFS", node.append, "topics/t/all", b"x\n")
        link.configure("promote.timeout.ms=2000", "promote.quiet.ms=1000")
        link.fails("EBUSY", "still receives records", "promote t")
    finally:
        done.set()
        writer.join()
    link.wait_copied(a, "t")
    link.verify()
    assert f"records: {sum(a.ends('t'))}; compacted on one side: 0; differences: 0" in link.read(
        "report"), link.read("report")
    link.configure("promote.timeout.ms=", "promote.quiet.ms=20")
    with Mount("m", [node.port for node in b]) as mount:
        assert_eq(4, mount.read("links/l/status").count(b"\n"))
        mount.append("links/l/control", b"promote all\n")
        for partition in range(3):
            assert_eq(a.records("t", partition), b.records("t", partition))
        for node in *b, mount:
            node.append("topics/t/1", b"local\n")
    chain.wait_copied(b, "t")
