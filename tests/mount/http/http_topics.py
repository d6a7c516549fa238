#!/usr/bin/env python3
# Topics are created, changed and deleted atomically over HTTP. Responses match the files, and every
# error has the same message as the mount's `errors` file.
from t import *
from web import *

with Broker("--rack", "7", "--set", "log.cleaner.backoff.ms=20") as broker, Web() as web:
    assert_eq([], web.get("topics").json["topics"])
    answer = web.post("topics", {"name": "orders", "num_partitions": 3, "replication_factor": 1,
                                 "config": {"retention.ms": 1000000, "hot.keys": "a=b,c"}})
    assert_eq(201, answer.status, f"{answer!r}")
    assert_eq(("orders", 3, 1), tuple(answer.json[k] for k in (
        "topic", "num_partitions", "replication_factor")))
    assert_eq([(p, 1, [1], [1]) for p in range(3)], [
        (p["partition"], p["leader"], p["replicas"], p["isr"]) for p in answer.json["partitions"]])
    config = answer.json["config"]
    assert_eq(("1000000", "a=b,c"), (config["retention.ms"], config["hot.keys"]))
    assert_eq(read("orders/config").decode(), "".join(f"{k}={v}\n" for k, v in config.items()))

    # A rejected request leaves nothing behind.
    for wish, status, why in (
            ({"name": "orders"}, 409, "exists"),
            ({"name": "bad", "config": {"retention.m": 1}}, 400, 'did you mean "retention.ms"'),
            ({"name": "bad", "num_partitions": 0}, 400, "num.partitions"),
            ({"name": "bad", "replication_factor": 3}, 400, "replication.factor"),
            ({"name": "bad", "config": {"retention.ms": "1\nretention.bytes=1"}}, 400, "newline"),
            ({"name": "bad", "partitions": 1}, 400, 'unknown field "partitions"'),
            ({"name": "../bad"}, 400, "invalid topic name"),
            ({"name": ".."}, 400, "invalid topic name"),
            ({"name": ""}, 400, "invalid topic name"), ({}, 400, "invalid topic name"),
            ({"name": 5}, 400, "must be a string"),
            ({"name": "__consumer_offsets"}, 403, "")):
        refused(status, web.post("topics", wish), why)
    assert_eq(["orders"], os.listdir(MNT + "/topics"))

    assert_eq(200, web.ask("PATCH", "topics/orders", {"config": {"retention.ms": None}}).status)
    assert_eq("604800000", web.get("topics/orders").json["config"]["retention.ms"])
    refused(400, web.ask("PATCH", "topics/orders", {"config": {"segment.ms": 5, "x": 1}}), '"x"')
    refused(403, web.ask("PATCH", "topics/orders", {"num_partitions": 1}), "partitions")
    refused(404, web.ask("PATCH", "topics/none", {"num_partitions": 1}),
            'topic "none" does not exist')
    # Keys are partitioned correctly immediately after a change in the number of partitions.
    assert_eq(201, web.post("topics/orders/messages", {"key": "k", "value": 1}).status)
    assert_eq(200, web.ask("PATCH", "topics/orders", {"num_partitions": 5}).status)
    append("orders/by-key/anna", b"z\n")
    wanted = web.get("topics/orders/messages?from=-1").json["messages"][0]["partition"]
    many = web.post("topics/orders/messages", {"messages": [{"key": "anna", "value": i}
                                                            for i in range(3)]})
    assert_eq([wanted] * 3, [r["partition"] for r in many.json["results"]])

    append("orders/0", b"x\ny\n")
    told = web.get("topics").json["topics"][0]
    assert_eq(("orders", 5, 7, 0), tuple(told[k] for k in ("topic", "num_partitions", "records",
                                                           "under_replicated")))
    cluster = web.get("cluster").json
    assert_eq([(1, "up", "7")], [(b["id"], b["state"], b["rack"]) for b in cluster["brokers"]])
    assert_eq(22, len(cluster["controller"].pop("cluster")))
    assert cluster["controller"].pop("revision") > 0
    assert_eq({"id": 1, "term": 1, "gateways": "new"}, cluster["controller"])
    assert_eq(5, len([p for p in cluster["partitions"] if p["topic"] == "orders"]))

    # A name stays a string even if it looks like a number. Optional status fields are included.
    assert_eq(201, web.post("topics", {"name": "2026", "config": {
        "cleanup.policy": "compact", "segment.ms": 1}}).status)
    for key in "abc":
        append(f"2026/by-key/{key}", b"x\n")
    wait_until(lambda: "cleaned" in web.get("topics/2026").json["partitions"][0])
    assert_eq(200, web.ask("PATCH", "topics/2026", {"config": {"hot.keys": "1,two words"}}).status)
    told = [p for p in web.get("cluster").json["partitions"] if p["topic"] == "2026"]
    assert_eq([["1", "two words"]], [p["unordered"] for p in told])
    os.rmdir(topic("2026"))

    # Both formats of the metrics.
    text = web.get("/metrics").body.decode()
    assert "\n# TYPE topicfs_topic_records_in_total counter\n" in text, text[:500]
    assert '\ntopicfs_topic_records_in_total{topic="orders"} 7\n' in text and "# EOF" not in text
    answer = web.get("/metrics", Accept="application/openmetrics-text; version=1.0.0")
    assert answer.body.endswith(b"\n# EOF\n") and "version=1.0.0" in answer.headers["Content-Type"]
    assert_eq({"status": "ok"}, web.get("/healthz").json)
    # Every operation in the specification exists.
    assert_eq(web.get("openapi.json").json, schema.PUBLISHED)
    for path, operations in schema.PUBLISHED["paths"].items():
        responses = [o["responses"] for o in operations.values() if "responses" in o]
        assert not schema.forbids_new_fields(responses), path
    for path, operations in schema.DOC["paths"].items():
        for method in operations.keys() - {"parameters"}:
            answer = web.ask(method.upper(), re.sub(r"\{\w+\}", "x", path),
                             None if method in ("get", "delete") else "{}")
            assert answer.status != 405 and b"no such endpoint" not in answer.body, f"{answer!r}"

    assert_eq(204, web.ask("DELETE", "topics/orders").status)
    refused(404, web.ask("DELETE", "topics/orders"), 'topic "orders" does not exist')
    for name in ("%2e", "%2e%2e", "...", "a%00b"):
        refused(404, web.get("topics/" + name))
        refused(404, web.ask("DELETE", "topics/" + name))
    refused(404, web.get("topics/a%2Fb"))
    refused(404, web.get("topic"))
    assert_eq("GET, POST", web.ask("PUT", "topics", "").headers["Allow"])

    # A recreated topic with the same name is a different topic.
    assert_eq(201, web.post("topics", {"name": "orders"}).status)
    assert_eq(0, web.post("topics/orders/messages", {"value": "new"}).json["offset"])
    os.rmdir(topic("orders"))
    os.mkdir(topic("orders"))
    assert_eq(0, web.post("topics/orders/messages", {"value": "newer"}).json["offset"])
    assert_eq(b"newer\n", read("orders/0"))

    # The broker crashes and restarts.
    broker.kill()
    # The gateway cannot connect, which proves that the request had no effect.
    refused(503, web.post("topics/orders/messages", {"value": "x"}), "is not responding")
    refused(503, web.get("topics/orders"))
    refused(503, web.get("/healthz"), "is not responding")
    run("umount", "-l", MNT, cwd="/")
    assert_eq("1", refused(503, web.get("/healthz"), "topicfs is not mounted") and
              web.get("topics").headers["Retry-After"])
    broker.start()
    assert_eq(1, web.post("topics/orders/messages", {"value": "back"}).json["offset"])
