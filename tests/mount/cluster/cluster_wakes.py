#!/usr/bin/env python3
# flags: slow
# The owner of the producers is paused during their writes, and another broker takes over. The old
# owner then resumes. Neither broker stores its in-flight writes a second time.
from three import *

SOURCE = b"".join(b"%d %s\n" % (i, b"#" * (i % 100)) for i in range(100000))


def ship(node):
    """Writes until it is asked to stop. Returns the amount written."""
    path, pos = node.path("topics/t/producers/a"), 0
    with opened(path, os.O_WRONLY | os.O_APPEND) as fd:
        while not os.path.exists(CASE_DIR + "/end"):
            if pos > len(SOURCE) - 100000:
                wait_until(lambda: os.path.exists(CASE_DIR + "/resumed"), 60)
            pos += os.write(fd, SOURCE[pos:pos + 700])
    return pos


def owner(node):
    parts = node.read("cluster/partitions").decode()
    return int(re.search(r"topic=__transaction_state partition=0 leader=(\d+)", parts)[1])


with Cluster("--set", "broker.session.timeout.ms=1000") as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    cluster[1].append("topics/t/producers/b", b"begin\n")
    cluster.wait_in_sync("__transaction_state")
    first = cluster[owner(cluster[1])]
    rest = [node for node in cluster if node is not first]
    writer = Child(ship, rest[0])
    file = rest[1].path("topics/t/producers/a")
    wait_until(lambda: os.stat(file).st_size > 10000, 20, "it writes")
    os.kill(first.pid, signal.SIGSTOP)
    wait_until(lambda: owner(rest[1]) not in (0, first.number), 20, "another one owns them")
    size = os.stat(file).st_size
    os.kill(first.pid, signal.SIGCONT)
    with open(CASE_DIR + "/resumed", "w"):
        pass
    wait_until(lambda: os.stat(file).st_size > size + 10000, 20, "it goes on")
    with open(CASE_DIR + "/end", "w"):
        pass
    size = writer.result(20)
    cluster.wait_in_sync("t")
    for node in cluster:
        assert_eq(size, os.stat(node.path("topics/t/producers/a")).st_size)
        assert_eq(SOURCE[:size].rpartition(b"\n")[0] + b"\n", node.read("topics/t/0")
                  .replace(b"begin\n", b""))
