#!/usr/bin/env python3
# flags: waits
# A link waits for a registry that limits its rate or is unavailable, and repeats only the rejected
# request. It sends nothing before Retry-After has passed, and reports a long wait.
from registry_source import Registry, avro
from sites import *

registry = Registry({f"s{i}": [{"id": i + 1, "schema": avro(f"R{i}")}] for i in range(8)})
registry.configs["s3"] = {"compatibilityLevel": "FULL"}
REJECTIONS = {
    "/subjects?deleted=true": (503, {}),
    "/subjects/s2/versions?deleted=true": (429, {"Retry-After": 1}),
    "/config/s3?defaultToGlobal=true": (429, {"Retry-After": "Thu, 01 Jan 2015 00:00:00 GMT"}),
    "/subjects/s5/versions/1?deleted=true": (502, {"Retry-After": "soon"}),
}
requests = []


def reject_once(path):
    requests.append(path)
    return REJECTIONS.get(path) if requests.count(path) == 1 else None


def reject_lists(path):
    requests.append(path)
    return (429, {"Retry-After": 3000}) if "/versions" in path else None


with Site("a") as a, Site("b") as b:
    a.create("t")
    registry.reject = reject_once
    link = b.link(a, "topics=t")
    link.wait_copied(a, "t")
    link.configure("sync.interval.ms=3600000", registry.setting)
    link.wait(lambda: b.any.read("cluster/schemas").count(b"\n") == 8, "all schemas are imported")
    assert_eq(list(REJECTIONS), [p for p, after in zip(requests, requests[1:]) if p == after])
    assert_eq(len(set(requests)) + len(REJECTIONS), len(requests))
    assert_eq(b"compatibility=full\n", b.any.read("schemas/s3/config"))
    assert b"schema.registry.url" not in b.any.read("errors")

    requests.clear()
    registry.reject = reject_lists
    link.configure("subjects=s.*")
    link.wait(lambda: "limits the request rate" in link.head()["reason"], "the wait is reported")
    assert b"limits the request rate" in b.any.read("errors")
    link.fails("EHOSTUNREACH", "limits the request rate", "promote t")
    assert_eq(["/subjects/s0/versions?deleted=true"], [p for p in requests if "/versions" in p])

    # A change of the link's settings ends the wait.
    requests.clear()
    registry.reject = reject_once
    link.configure("subjects=s[345]")
    link.do("promote t")
