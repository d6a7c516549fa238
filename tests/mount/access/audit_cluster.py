#!/usr/bin/env python3
# flags: slow
# A user's topic with the audit topic's name keeps working. Cluster operations and changes on a
# client-only mount are audited, and a failover of the audit topic's leader loses no record.
import json
import os
import re

from t import assert_eq, wait_until
from three import Cluster, Mount, Node

TAKEN = "__topicfs_audit"


def drained_topic(node: Node) -> str:
    found = re.search(
        r'\ntopicfs_audit_pending_records{topic="(.+)"} 0\n', node.read("metrics").decode()
    )
    return found[1] if found else ""


def records(node: Node) -> list[tuple]:
    name = wait_until(lambda: drained_topic(node), 30, "the outbox is empty")
    cluster.converge(name)
    found = [json.loads(line) for line in node.read(f"topics/{name}/0").splitlines()]
    assert_eq(list(range(1, len(found) + 1)), [r["seq"] for r in found])
    return [(r["uid"], r["action"], r["resource"], r["details"]) for r in found]


with Cluster() as cluster, Mount("web", [node.port for node in cluster]) as web:
    os.mkdir(web.path("topics/" + TAKEN))
    web.append(f"topics/{TAKEN}/config", b"replication.factor=1\n")
    web.append("cluster/control", b"audit start\n")
    web.append("cluster/control", b"audit start\n")
    web.append(f"topics/{TAKEN}/0", b"mine\n")
    web.append("cluster/control", f"delete-records {TAKEN} 0 0\n".encode())
    cluster[2].append("cluster/control", f"reassign {TAKEN} 0 3\n".encode())
    wanted = [
        (0, "audit.start", None, {}),
        (0, "topic.delete-records", TAKEN, {"partition": 0, "before": 0}),
        (0, "topic.assign", TAKEN, {"partition": 0, "replicas": [3]}),
    ]
    assert_eq(wanted, records(cluster[1]))
    assert_eq(b"mine\n", web.read(f"topics/{TAKEN}/0"))
    audit = drained_topic(cluster[1])
    assert re.fullmatch(TAKEN + "-[0-9a-f]{8}", audit), audit

    leader = cluster[int(cluster[1].status(audit)[0]["leader"])]
    survivor = cluster[leader.number % 3 + 1]
    for mode in range(0o700, 0o710):
        os.chmod(web.path("topics/" + TAKEN), mode)
        wanted.append((0, "topic.permissions", TAKEN, {"mode": f"{mode:04o}"}))
        if mode == 0o703:
            leader.kill()
    assert_eq(wanted, records(survivor))
    leader.start()
    leader.wait_ready()
    cluster.wait_in_sync(audit)
    os.rmdir(web.path("topics/" + TAKEN))
    survivor.append("cluster/control", b"rebalance\n")
    wanted += [(0, "topic.delete", TAKEN, {}), (0, "cluster.rebalance", None, {})]
    assert_eq(wanted, records(leader))
