#!/usr/bin/env python3
# During a rolling upgrade, an event stream moves to a gateway of release 0.4.0 and back,
# without missing or repeating a record. A topic has the same inode number in all releases. After
# the upgrade is finalized, the old IDs still resume, and lead to IDs with the topic's identity.
import contextlib

from t import *
from three import Cluster, release
from web import *

ACCEPT = {"Accept": "text/event-stream"}


def first_id(path):
    with contextlib.closing(new.another()) as client:
        client.http.request("GET", API + path, headers=ACCEPT)
        with client.http.getresponse() as response:
            assert_eq(200, response.status)
            return next(line[4:-1].decode() for line in response if line.startswith(b"id: "))


def resume(gateway, path, seen):
    """Returns the values after an ID, and the last ID."""
    answer = gateway.get(path + "&to=latest", **ACCEPT, **{"Last-Event-ID": seen})
    assert_eq(200, answer.status, f"{path} at {seen}: {answer!r}")
    body = answer.body.decode()
    return re.findall(r'"value":"(\w+)"', body), re.findall(r"^id: (.+)", body, re.M)[-1]


def create(name, partition_cnt):
    """Each partition gets one record from 1970."""
    settings = {"name": name, "num_partitions": partition_cnt, "replication_factor": 1,
                "config": {"retention.ms": -1}}
    assert_eq(201, new.post("topics", settings).status)
    node.append(f"topics/{name}/all.json", b"".join(
        b'{"partition":%d,"value":"old","timestamp":1000}\n' % i for i in range(partition_cnt)))


def check_moves(name, queries):
    ids = {path: first_id(path) for path in (f"topics/{name}/messages?{q}" for q in queries)}
    for i, gateway in enumerate((old, new, old)):
        node.append(f"topics/{name}/1", b"v%d\n" % i)
        for path, seen in ids.items():
            values, ids[path] = resume(gateway, path, seen)
            assert_eq([f"v{i}"], values, f"{path} at {seen}")
    stored.update(ids)


def check_finalized():
    cluster[2].install(TOPICFS)
    cluster[2].restart()
    wait_until(lambda: b"topic_instance" in node.read("topics/kept/status"), 30, "finalized")
    for value in "a", "b":
        for name in "kept", "trimmed", "wide":
            wait_until(lambda n=name: "state" not in str(node.status(n)), 30, "online")
            node.append(f"topics/{name}/1", value.encode() + b"\n")
        for path, seen in stored.items():
            values, stored[path] = resume(new, path, seen)
            assert_eq([value], values, f"{path} at {seen}")
            assert "~" in stored[path], stored[path]


stored = {}
cluster = Cluster()
node = cluster[1]
cluster[2].install(release("47e0a9ce"))
with cluster, Web(mount=node.mnt) as new, Web(mount=node.mnt, binary=release("47e0a9ce")) as old:
    for topic_name, cnt in ("kept", 2), ("trimmed", 2), ("wide", 257):
        create(topic_name, cnt)
    for partition in 0, 1:
        node.append("cluster/control", b"delete-records trimmed %d 1\n" % partition)
    recent = [f"{selection}from={position}" for selection in ("", "partition=1&")
              for position in ("latest", "-0", "-1h", "2020-01-01T00:00:00Z")]
    check_moves("kept", recent)
    check_moves("trimmed", [*recent, "from=earliest", "partition=1&from=earliest"])
    check_moves("wide", ["from=latest"])
    assert_eq({int(new.get("topics/kept").json["topic_instance"], 16)},
              {os.stat(each.path("topics/kept")).st_ino for each in cluster})
    check_finalized()
