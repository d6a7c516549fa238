#!/usr/bin/env python3
# The routes for a topic's consumers, open transactions, partition moves and help on settings. A
# second user sees only the groups and transactions that it may read.
import os

from logins import set_logins
from t import CASE_DIR, MNT, Broker, append, assert_eq, group, make_group, make_topic, put, skip
from web import Client, Web, refused


def lags(client: Client) -> list[tuple[str, int]]:
    found = client.get("topics/t/consumers").json["consumer_groups"]
    return [(g["group_id"], g["lag"]) for g in found]


def check_consumers() -> None:
    for name, commits in (("a", "t 0 1\nt2 0 0\n"), ("b", "t2 0 0\n"), ("c", "t 0 3\n")):
        make_group(name)
        put(f"{name}/commit", commits)
    os.chmod(group("c"), 0o700)
    assert_eq([("a", 2), ("c", 0)], lags(web))
    assert_eq([("a", 2)], lags(other))
    refused(404, web.get("topics/none/consumers"))


def check_transactions() -> None:
    os.mkdir(MNT + "/transactions/idle")
    os.mkdir(MNT + "/transactions/public")
    os.mkdir(MNT + "/transactions/private", 0o700)
    with (
        open(MNT + "/transactions/public/control", "r+b", buffering=0) as public,
        open(MNT + "/transactions/private/control", "r+b", buffering=0) as private,
    ):
        public.write(b"begin\n")
        private.write(b"begin\n")
        append("../transactions/public/topics/t/0", b"x\n")
        found = web.get("transactions").json["transactions"]
        assert_eq(["private", "public"], [t["id"] for t in found])
        assert_eq([{"topic": "t", "partition": 0, "records": 1}], found[1]["participants"])
        assert_eq(found[1:], other.get("transactions").json["transactions"])
        public.write(b"abort\n")
        assert_eq(found[:1], web.get("transactions").json["transactions"])


def check_reassignments() -> None:
    url = "topics/t/reassignments"
    good = {"partition": 0, "replicas": [web.get("cluster").json["brokers"][0]["id"]]}
    assert_eq(204, web.post(url, good).status)
    refused(403, other.post(url, good))
    refused(404, web.post(url, good | {"partition": 9}))
    refused(400, web.post(url, good | {"replicas": [99]}), "only one broker")
    for replicas in ([], ["1\nelect all"], [1] * 6, 1):
        refused(400, web.post(url, good | {"replicas": replicas}))
    refused(400, web.post(url, {"replicas": [1]}), "required")
    refused(400, web.post("topics/t%200%201%0Areassign%20t/reassignments", good), "name")
    assert_eq({"operations": []}, other.get("cluster/operations").json)


def check_settings() -> None:
    known = {s["name"]: s for s in web.get("topic-settings").json["settings"]}
    assert web.get("topics/t").json["config"].keys() <= known.keys()
    assert_eq("0 to 1", known["min.cleanable.dirty.ratio"]["values"])
    assert_eq(["0", "1", "all"], known["acks"]["choices"])


if os.geteuid():
    skip("needs root")
os.umask(0o022)
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.write("first root\nsecond nobody\n")
with Broker(), Web("--tokens", "tokens", token="first") as web:
    set_logins("open")
    other = web.another("second")
    for topic_name in ("t", "t2"):
        make_topic(topic_name)
        append(topic_name + "/0", b"1\n2\n3\n")
    check_consumers()
    check_transactions()
    check_reassignments()
    check_settings()
