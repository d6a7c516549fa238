#!/usr/bin/env python3
# A thin mount works through one upgraded broker, while release 0.3.0 runs the coordinator. It skips
# a gateway whose broker is too old.
from thin import *

cluster = Cluster()
for node in cluster:
    node.install(release("fd1a0434"))
with cluster:
    for name in "topics/t", "groups/g", "transactions/x":
        os.mkdir(cluster[1].path(name))
    cluster.wait_in_sync("__consumer_offsets")
    old = cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]
    new = next(node for node in cluster if node is not old)
    new.install(TOPICFS)
    new.restart()
    cluster.wait_in_sync("t")
    with (Gateway(data=old.data) as useless, Gateway(data=new.data) as gateway,
          ThinMount("thin", f"{useless.url},{gateway.url}") as mount):
        with opened(mount.path("topics/t/producers/p"), os.O_WRONLY) as fd:
            os.write(fd, b"one\ntw")
            gateway.kill()
            gateway.start()
            os.write(fd, b"o\n")
        with opened(mount.path("transactions/x/control"), os.O_RDWR) as control:
            os.write(control, b"begin\n")
            mount.append("transactions/x/topics/t/0", b"three\n")
            os.write(control, b"commit\n")
        cluster.converge("t")
        for wanted in b"one\ntwo\nthree\n", b"":
            assert_eq(wanted, mount.read("groups/g/topics/t@until=end"))
