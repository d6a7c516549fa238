#!/usr/bin/env python3
# flags: slow
# The brokers of a cluster restart at new addresses, one at a time. The metadata has the old
# addresses, and --cluster has the new ones. An outdated list is harmless if the metadata is
# current.
from three import *

allow_log("waiting for a controller")


def start(cluster):
    for node in cluster:
        node.start()
        if node is not cluster[3]:
            wait_until(lambda node=node: "cannot connect to" in node.said(), 20,
                       "it looks for others")
    for node in cluster:
        node.wait_ready()


with Cluster() as before:
    os.mkdir(before[1].path("topics/t"))
    before[2].append("topics/t/0", b"one\n")
    before.wait_in_sync("t")
with contextlib.ExitStack() as ends:
    moved = Cluster()
    ends.push(moved.__exit__)
    start(moved)
    moved[3].append("topics/t/0", b"two\n")
    moved.wait_in_sync("t")
    for node in moved:
        assert_eq(b"one\ntwo\n", node.read("topics/t/0"))
        assert_eq([f"127.0.0.1:{n.port}" for n in moved],
                  [line.split()[1].split("=")[1]
                   for line in node.read("cluster/brokers").decode().splitlines()])
    for node in moved:
        node.stop()
        node.argv[node.argv.index("--cluster") + 1] = ",".join(
            f"{n}@127.0.0.1:{(moved if n == node.number else before)[n].port}" for n in NODES)
    start(moved)
    moved[1].append("topics/t/0", b"three\n")
    moved.wait_in_sync("t")
