#!/usr/bin/env python3
# flags: slow timeout=120
# Two clusters of three brokers swap roles under a load of transactions, and fail back while brokers
# are killed. Every acknowledged record ends up in the topic or among the saved ones.
import threading

from sites import *

PARTITIONS = range(3)


def transact(node, name, acknowledged):
    """Writes each number to all partitions, until the topic is read-only."""
    directory = node.path(f"transactions/{name}")
    os.mkdir(directory)
    with open(directory + "/control", "r+b", buffering=0) as control:
        try:
            while True:
                value = f"{name}-{len(acknowledged)}"
                control.write(b"begin\n")
                for partition in PARTITIONS:
                    node.append(f"transactions/{name}/topics/t/{partition}", value.encode() + b"\n")
                control.write(b"commit\n")
                acknowledged.append(value)
        except OSError as e:
            errors.append(errno.errorcode[e.errno])


def check_reverse():
    acknowledged = {node: [] for node in a}
    writers = [threading.Thread(target=transact, args=(node, f"w{node.number}", acknowledged[node]),
                                daemon=True) for node in a]
    for writer in writers:
        writer.start()
    wait_until(lambda: errors or all(len(done) > 20 for done in acknowledged.values()), 60)
    assert_eq([], errors)
    to_b.do("reverse all")
    for writer in writers:
        writer.join()
    assert_eq(["EROFS"] * 3, errors)
    b.converge("t")
    for partition in PARTITIONS:
        assert_eq(sorted(sum(acknowledged.values(), [])),
                  sorted(record["value"] for record in b.records("t", partition)))
    b.any.append("topics/t/0", b"on b\n")
    to_a.wait_copied(b, "t")


def check_failback():
    """b is the primary now. It has two replicas, so some of its tail is read remotely."""
    b.any.append("topics/t/config", b"replication.factor=2\nsegment.bytes=65536\n")
    b.wait_in_sync("t", 2)
    to_a.do("pause")
    ends = b.ends("t")
    for partition in 0, 1:
        for chunk in range(30):
            b.any.append(f"topics/t/{partition}", (b"%d " % chunk * 300 + b"\n") * 100)
    b.converge("t")
    tails = [b.records("t", partition)[ends[partition]:] for partition in PARTITIONS]
    to_a.do("failover t")
    to_a.do("resume")
    for partition in PARTITIONS:
        a.any.append(f"topics/t/{partition}", b"on a\n")

    # The write to control waits for the result, whatever happens to the other brokers.
    victim = b.controller()
    others = [node for node in b if node is not victim]
    command = threading.Thread(target=others[0].append, args=("links/l/control", b"demote t\n"))
    command.start()
    wait_until(lambda: os.path.exists(others[0].path("topics/t.unmirrored")), 30)
    victim.kill()
    victim.start()
    victim.wait_ready()
    command.join()
    to_b.wait_state("t", *["mirroring"] * 3)
    # The restarted broker can be stale, and converge() would wait for the end of its old tail.
    to_b.wait(lambda: all([part["end"] for part in node.status("t")] == list(map(str, a.ends("t")))
                          for node in b), "every broker has the source's end offsets")
    to_b.wait_copied(a, "t")
    b.converge("t.unmirrored")
    assert_eq(tails, [[record | {"topic": "t"} for record in b.records("t.unmirrored", partition)]
                      for partition in PARTITIONS])

    # No replica has kept the tail.
    expected = [a.records("t", partition) for partition in PARTITIONS]
    for node in b:
        b.wait_in_sync("t", 2)
        node.restart()
        b.converge("t")
        assert_eq(expected, [b.records("t", partition) for partition in PARTITIONS])
    to_b.do("reverse t")
    b.any.append("topics/t/2", b"again\n")
    to_a.wait_copied(b, "t")


errors = []
with Site("a", 3) as a, Site("b", 3) as b:
    a.create("t", 3)
    to_b, to_a = b.link(a, "topics=t"), a.link(b, "topics=t")
    to_b.wait_copied(a, "t")
    to_a.wait(lambda: to_a.head()["source"], "the link has connected")
    check_reverse()
    check_failback()
