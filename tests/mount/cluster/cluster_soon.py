#!/usr/bin/env python3
# The first append to a new topic is acknowledged immediately, whichever broker leads it. No
# follower waits for its fetch retry interval.
from three import *


def first_append_s(cluster, name):
    os.mkdir(cluster[1].path(f"topics/{name}"))
    begin = time.monotonic()
    cluster[1].append(f"topics/{name}/0", b"one\n")
    return time.monotonic() - begin


with Cluster() as cluster:
    took = {node: [] for node in NODES}
    for i in range(9):
        seconds = first_append_s(cluster, f"t{i}")
        took[int(cluster[1].status(f"t{i}")[0]["leader"])].append(seconds)
    for node, seconds in took.items():
        if min(seconds) > 0.5:
            fail(f"topics of broker {node} take {min(seconds):.2f} s and more")
