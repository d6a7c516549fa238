#!/usr/bin/env python3
# A cluster warns that it ignores min.insync.replicas. A client-only mount cannot delete a topic if
# the brokers forbid that, and warns about a retention that deletes records on the brokers.
from three import *

with (Cluster("--set", "min.insync.replicas=3", "--set", "delete.topic.enable=false", nodes=(1,),
              listed=(1,)) as cluster, Mount("client", [cluster[1].port]) as client):
    wait_until(lambda: b"min.insync.replicas: a cluster ignores" in cluster[1].read("errors"))
    client.append("cluster/control", b"create t num.partitions=2\n")
    for partition in 0, 1:
        client.append(f"topics/t/{partition}", b"x\n" * 50)
    assert_errno("EPERM", os.rmdir, client.path("topics/t"))
    assert b"delete.topic.enable" in client.read("errors")
    client.append("topics/t/config", b"retention.bytes=0\ncleanup.policy=compact,delete\n")
    wait_until(lambda: client.read("errors").count(b"about 100 of 100") == 2)
    assert "retention.bytes changed from -1 to 0" in cluster[1].said()
