#!/usr/bin/env python3
# flags: slow
# The alerts and the dashboard in examples/ use only metrics that a broker has, and Prometheus
# accepts their queries. Each alert fires when it should, and the dashboard shows its subject.
from beside import Beside
from three import *

SOURCE = os.environ["SOURCE"]
PROMTOOL = SOURCE + "/build/prometheus/usr/bin/promtool"
ALERTS = SOURCE + "/examples/prometheus-alerts.yml"

with open(SOURCE + "/examples/grafana.json") as f:
    dashboard = json.load(f)
queries = [t["expr"] for panel in dashboard["panels"] for t in panel.get("targets", ())]
variables = [v["query"]["query"] for v in dashboard["templating"]["list"] if v["type"] == "query"]
assert len(queries) > 20 and len(variables) == 2, (queries, variables)
ids = [panel["id"] for panel in dashboard["panels"]]
assert_eq(sorted(set(ids)), sorted(ids), "each panel has an id of its own")

with open(ALERTS) as f:
    alerts = [line.split("expr: ")[1] for line in f if "expr: " in line]
assert len(alerts) >= 29, alerts
shown, told = (set(re.findall(r"\btopicfs_\w+", " ".join(of))) for of in (queries, alerts))
assert_eq(set(), told - shown - {"topicfs_health_problems"}, "not on the dashboard")

os.mkdir(CASE_DIR + "/store")
TIERED = "--set", f"remote.storage.url=file://{CASE_DIR}/store"
with Broker(*TIERED):
    make_topic("orders", 1, "remote.storage.enable=true")
    make_group("billing")
    make_group("jobs", "mode=queue")
    put("jobs/commit", "orders 0 -")
    assert_errno("EPERM", os.unlink, topic("orders/0"))
    with opened(group("billing/topics/orders"), os.O_RDONLY), open(MNT + "/metrics") as f:
        had = set(re.findall(r"^topicfs_\w+", f.read(), re.M))
with (Cluster(nodes=(1,), listed=(1,)) as cluster, Broker(*TIERED), Beside("kafka") as source):
    os.mkdir(cluster[1].path("links/old"))
    cluster[1].append("links/old/config", b"bootstrap.servers=127.0.0.1:%d\ntopics=new\n"
                      b"groups=.*\nsync.interval.ms=50\n" % source.port)
    make_topic("new")
    cluster[1].append("links/old/control", b"start\n")
    wait_until(lambda: all(name in cluster[1].read("metrics") for name in (
        b"\ntopicfs_mirror_lag_seconds{", b"\ntopicfs_link_offsets_age_seconds{")))
    text = cluster[1].read("metrics").decode()
    had |= set(re.findall(r"^topicfs_\w+", text, re.M))
    # A single broker has no follower, so these families have no samples.
    had |= {name + "_total" for name in re.findall(r"^# TYPE (topicfs_follower_\w+)", text, re.M)}
for text in queries + variables + alerts:
    names = re.findall(r"\btopicfs_\w+", text)
    assert names, text
    for name in names:
        assert name in had, f"no broker has {name}: {text}"

# JSON is valid YAML, and a recording rule's query is checked like an alert's.
with open(CASE_DIR + "/queries.yml", "w") as f:
    json.dump({"groups": [{"name": "dashboard", "rules": [
        {"record": f"query:{n}", "expr": query.replace("$__rate_interval", "5m")}
        for n, query in enumerate(queries)]}]}, f)
run(PROMTOOL, "check", "rules", ALERTS, CASE_DIR + "/queries.yml", cwd=CASE_DIR)
run(PROMTOOL, "test", "rules", SOURCE + "/tests/mount/operations/alerts.yml", cwd=CASE_DIR)
