#!/usr/bin/env python3
# Lines in pieces and rejected writes work on every mount of a cluster, also across a reload.
from pieces import *
from three import *

with Cluster() as cluster, Mount("client", [node.port for node in cluster]) as client:
    for n, node in enumerate((*cluster, client)):
        check_group(node.path(""), f"t{n}")
        check_transaction(node.path(""), f"t{n}")
        check_queue(node.path(""), f"t{n}", client.reload if node is client else lambda: None)
