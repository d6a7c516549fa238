#!/usr/bin/env python3
# flags: slow timeout=120
# A cluster of six brokers spreads its coordinators without being asked.
from three import *
from openmetrics import read_metrics

SIX = (1, 2, 3, 4, 5, 6)
CNT = 100

with Cluster(nodes=SIX, listed=SIX) as cluster:
    for i in range(CNT):
        os.mkdir(cluster[1].path(f"transactions/t{i}"))

    def is_spread():
        shares = [read_metrics(n.mnt)[0].get("topicfs_transactional_ids", 0) for n in cluster]
        return all(shares) and sum(shares) == CNT
    wait_until(is_spread, 60, "every broker coordinates transactional IDs")
    assert_eq(CNT, len(os.listdir(cluster[6].path("transactions"))))
