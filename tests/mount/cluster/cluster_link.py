#!/usr/bin/env python3
# The link between a partition's leader and the controller is cut, and stays cut. The third broker
# relays their messages, so appends and metadata changes succeed on every mount.
from links import *

enter_network()
cluster = Cluster("--set", "broker.session.timeout.ms=1500", "--set", "request.timeout.ms=20000")
links = Links(cluster)
with cluster:
    cluster[1].append("cluster/control", b"create t num.partitions=3\n")
    cluster.wait_in_sync("t")
    controller = int(cluster[1].read("cluster/controller").split()[0][3:])
    part = next(part for part in cluster[1].status("t") if int(part["leader"]) != controller)
    leader, name = int(part["leader"]), f"topics/t/{part['partition']}"
    links.cut((leader, controller), (controller, leader))
    wait_until(lambda: b"\ntopicfs_peers_relayed 1\n" in cluster[leader].read("metrics"), 20)
    for node in cluster:
        node.append(name, b"%d\n" % node.number)
        os.mkdir(node.path(f"topics/made-on-{node.number}"))
    for node in cluster:
        wait_until(lambda node=node: node.read(name) == b"1\n2\n3\n")
    links.heal()
