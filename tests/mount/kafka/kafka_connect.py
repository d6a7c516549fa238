#!/usr/bin/env python3
# flags: timeout=900 long=java-apps
# Two Kafka Connect workers in distributed mode copy a file to a topic, exactly once, and from there
# to another file. When the worker with the source stops, the other one resumes at the right line.
import urllib.request

from three import *
from clients import *
from java_apps import Program, kafka_cluster

WORKER = """bootstrap.servers={servers}
listeners=http://127.0.0.1:{port}
group.id=connect
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
exactly.once.source.support=enabled
offset.flush.interval.ms=200
scheduled.rebalance.max.delay.ms=0
plugin.discovery=service_load
"""
FILE = "org.apache.kafka.connect.file.FileStream"
LINES = 500


def start(port):
    with open(f"worker{port}", "w", encoding="utf-8") as f:
        f.write(WORKER.format(servers=c.servers, port=port))
    return Program(f"worker{port}", "kafka-connect",
                   "org.apache.kafka.connect.cli.ConnectDistributed", f"worker{port}")


def rest(port, path, body=None):
    """Returns None while the worker is starting or rebalancing."""
    request = urllib.request.Request(
        f"http://127.0.0.1:{port}/{path}", body and json.dumps(body).encode(),
        {"Content-Type": "application/json"}, method="PUT" if body else "GET")
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
            return json.load(response)
    except OSError:
        return None


def copied():
    with open("sink", encoding="utf-8") as f:
        return sorted(f.read().splitlines())


def copy(port, total):
    """Appends lines to the source file, and waits until the sink has committed them."""
    def sink_offsets():
        got = rest(port, "connectors/sink/offsets") or {"offsets": []}
        return sum(entry["offset"]["kafka_offset"] for entry in got["offsets"])
    with open("source", "a", encoding="utf-8") as f:
        f.write("".join(f"{i}\n" for i in range(total - LINES, total)))
    workers[port].wait_for(lambda: sink_offsets() >= total, "the sink has committed all lines")
    c.cluster.converge("lines")
    assert_eq(sorted(map(str, range(total))), c.lines("lines"))
    assert_eq(c.lines("lines"), copied())


with kafka_cluster() as c, contextlib.ExitStack() as stack:
    workers = {port: stack.enter_context(start(port)) for port in free_ports(2)}
    for port, worker in workers.items():
        worker.wait_for(lambda port=port: rest(port, "health"), "the worker is ready")
    first = min(workers)
    for name, config in (
        ("source", {"connector.class": FILE + "SourceConnector", "topic": "lines",
                    "topic.creation.default.partitions": 3,
                    "topic.creation.default.replication.factor": 3}),
        ("sink", {"connector.class": FILE + "SinkConnector", "topics": "lines",
                  "consumer.override.metadata.max.age.ms": 500,
                  "consumer.override.allow.auto.create.topics": False}),
    ):
        workers[first].wait_for(lambda name=name, config=config: rest(
            first, f"connectors/{name}/config", {**config, "file": name}), f"the {name} exists")
    copy(first, LINES)
    assert_eq(3, len(c.cluster[1].status("lines")))

    (task,) = wait_until(lambda: (rest(first, "connectors/source/status") or {}).get("tasks"), 60)
    assert_eq("RUNNING", task["state"])
    leaving = workers.pop(int(task["worker_id"].split(":")[1]))
    leaving.process.terminate()
    leaving.process.wait(120)
    copy(min(workers), 2 * LINES)
