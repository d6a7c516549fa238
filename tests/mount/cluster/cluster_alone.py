#!/usr/bin/env python3
# flags: slow timeout=120
# With only one of three brokers left, no call blocks forever. A call that needs the other brokers
# fails with EHOSTUNREACH after request.timeout.ms, whether or not the survivor is the group and
# transaction coordinator.
import threading

from three import *

allow_log("waiting for a controller")


def try_all(node, control):
    """Tries all operations concurrently, and returns the outcome of each."""
    tasks = {
        "commit": lambda: os.write(control, b"commit"),
        "mkdir": lambda: os.mkdir(node.path("transactions/new")),
        "session": lambda: os.close(os.open(node.path("transactions/b/control"), os.O_RDWR)),
        "offset": lambda: node.append("groups/g/commit", b"t 0 1\n"),
        "producer": lambda: node.append("topics/t/producers/p", b"x\n"),
        "append": lambda: node.append("topics/t/0", b"x\n"),
    }
    said = dict.fromkeys(tasks, "waits")

    def do(name):
        try:
            tasks[name]()
            said[name] = "done"
        except OSError as e:
            said[name] = errno.errorcode[e.errno]
    threads = [threading.Thread(target=do, args=(name,), daemon=True) for name in tasks]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(20)
    return said


with Cluster("--set", "request.timeout.ms=2000") as cluster:
    one = cluster[1]
    os.mkdir(one.path("topics/t"))
    for name in ("groups/g", "transactions/a", "transactions/b"):
        os.mkdir(one.path(name))
    one.append("topics/t/producers/p", b"one\n")
    for coordinates in (True, False):
        for name in ("t", "__consumer_offsets", "__transaction_state"):
            cluster.wait_in_sync(name)
        owner = int(re.search(rb"topic=__consumer_offsets partition=0 leader=(\d+)",
                              one.read("cluster/partitions"))[1])
        left = cluster[owner if coordinates else owner % 3 + 1]
        control = os.open(left.path("transactions/a/control"), os.O_RDWR)
        os.write(control, b"begin")
        left.append("transactions/a/topics/t/0", b"whole\n")
        others = [node for node in cluster if node is not left]
        kill_together(*others)
        said = try_all(left, control)
        assert_eq({"EHOSTUNREACH"}, set(said.values()), f"{coordinates}: {said}")
        for node in others:
            node.start()
        for node in others:
            node.wait_ready()
        os.close(control)
    cluster.wait_in_sync("t")
    one.append("topics/t/0", b"end\n")
