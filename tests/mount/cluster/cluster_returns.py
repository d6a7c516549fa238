#!/usr/bin/env python3
# flags: slow
# The records that a follower missed are sent to it only once, however long the transfer takes.
from openmetrics import read_metrics
from three import *

PIECE = b"%s\n" % (b"-" * 9999) * 100
CNT = 64


def sent():
    return read_metrics(leader.mnt)[0]["topicfs_replication_out_bytes_total"]


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    number = int(cluster[1].status("t")[0]["leader"])
    leader, away = cluster[number], cluster[number % 3 + 1]
    away.kill()
    for _ in range(CNT):
        leader.append("topics/t/0", PIECE)
    cluster.wait_in_sync("t", 2)
    before = sent()
    away.start()
    away.wait_ready()
    cluster.wait_in_sync("t")
    assert CNT * len(PIECE) <= sent() - before < CNT * len(PIECE) * 1.2, sent() - before
    assert leader.read("topics/t/0") == away.read("topics/t/0")
