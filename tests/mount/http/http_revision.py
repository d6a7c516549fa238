#!/usr/bin/env python3
"""Of the changes that require the same revision, at most one takes effect, on whichever brokers
they arrive. A canceled move restores the order of the replicas."""
from concurrent.futures import ThreadPoolExecutor

from t import assert_eq, wait_until
from three import Cluster
from web import Web, refused


def revision():
    return webs[0].get("cluster/controller").json["revision"]


def race(method, path, bodies):
    """Returns the number of changes that have succeeded."""
    known = revision()
    with ThreadPoolExecutor() as pool:
        answers = list(pool.map(
            lambda web, body: web.ask(method, f"{path}?if_revision={known}", body), webs, bodies))
    assert all(a.status < 300 or a.json["errno"] == "ESTALE" for a in answers), answers
    cnt = sum(a.status < 300 for a in answers)
    assert cnt <= 1, answers
    return cnt


def replicas():
    return cluster[1].status("t")[0]["replicas"]


with Cluster() as cluster, Web(mount=cluster[1].mnt) as one, Web(mount=cluster[2].mnt) as two:
    webs = one, two
    cluster[1].append("cluster/control", b"create t replication.factor=2\n")
    cluster[1].append("cluster/control", b"reassign t 0 3,1\n")
    wait_until(lambda: replicas() == "3,1")
    cluster.converge("t")
    for method, path, bodies in (
            ("PATCH", "topics/t", [{"config": {"retention.ms": n}} for n in (10**9, 10**10)]),
            ("POST", "users", [{"name": "bob", "generate_token": "ci"}] * 2),
            ("POST", "quotas", [{"user": "bob", "limits": {"groups": n}} for n in (1, 2)])):
        wait_until(lambda: race(method, path, bodies))  # noqa: B023
    refused(409, one.post("topics/t/reassignments?if_revision=1",
                          {"partition": 0, "replicas": [1, 3]}), "has changed")
    refused(400, one.post("quotas", {"user": "User:bob", "limits": {"groups": 1}}), "User:")

    cluster[1].append("topics/t/0", b"a line\n" * 200000)
    cluster[1].append("cluster/control", b"set leader.replication.throttled.rate=0\n"
                      b"set follower.replication.throttled.rate=0\n")
    for line in b"reassign t 0 1,2\n", b"reassign t 0 2,1\n", b"reassign t 0 cancel\n":
        cluster[1].append("cluster/control", line)
    wait_until(lambda: len(replicas()) == 3)
    assert_eq("3,1", replicas())
