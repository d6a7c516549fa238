#!/usr/bin/env python3
# flags: timeout=900 long=java-tools
# Kafka's tools for topics, settings, reassignments, elections and records work on a single broker
# and on a cluster.
import json
import re

from clients import Kafka
from java_apps import JAVA, SOURCE, kafka_cluster
from kafka_administration import Administrator
from t import CASE_DIR, MNT, Broker, assert_eq, run, wait_until

CLASSES = {"topics": "org.apache.kafka.tools.TopicCommand",
           "configs": "org.apache.kafka.tools.ConfigCommand",
           "reassign": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
           "elect": "org.apache.kafka.tools.LeaderElectionCommand",
           "records": "org.apache.kafka.tools.DeleteRecordsCommand"}
PLAN = "--reassignment-json-file plan.json"


def save(name, content):
    with open(f"{CASE_DIR}/{name}", "w", encoding="utf-8") as f:
        json.dump({"version": 1, **content}, f)


def plan(*replicas):
    save("plan.json", {"partitions": [{"topic": "t", "partition": number, "replicas": brokers}
                                      for number, brokers in enumerate(replicas)]})


class Tools:
    def __init__(self, servers, mount):
        self.servers, self.mount = servers, mount

    def __call__(self, line, *patterns, status=0):
        """Runs a tool. Its output must match every pattern."""
        name, *argv = line.split()
        out = run(*JAVA, "-cp", SOURCE + "/build/kafka-java/*", CLASSES[name], "--bootstrap-server",
                  self.servers, *argv, status=status, cwd=CASE_DIR, limit_s=120).decode()
        for pattern in patterns:
            assert re.search(pattern, out), f"{line}: no {pattern} in {out}"
        return out

    def column(self, field):
        with open(self.mount + "/topics/t/status", encoding="utf-8") as f:
            return re.findall(rf" {field}=(\S*)", f.read())

    def wait_for(self, field, *values):
        wait_until(lambda: self.column(field) == list(values), 60, f"{field} is {values}")


def check_topics(tool, first, second):
    tool(f"topics --create --topic t --replica-assignment {first} --config segment.jitter.ms=5")
    tool("topics --create --topic t", "already exists", status=1)
    tool("topics --create --topic u --partitions 2 --replication-factor 1 --if-not-exists")
    tool(f"topics --alter --topic t --partitions 2 --replica-assignment {first},{second}")
    assert_eq([first.replace(":", ","), second.replace(":", ",")], tool.column("replicas"))
    assert_eq(["t", "u"], tool("topics --list --exclude-internal").split())
    tool("topics --describe --topic t", r"PartitionCount: 2.*Configs: segment.jitter.ms=5\n")
    assert "Topic: u" not in tool("topics --describe --topics-with-overrides", "Topic: t")
    for mode in ("under-replicated", "unavailable", "under-min-isr"):
        assert_eq("", tool(f"topics --describe --{mode}-partitions"))
    tool("topics --describe --at-min-isr-partitions", "Topic: u")
    tool("topics --delete --topic u")
    tool("topics --delete --topic u", "does not exist", status=1)


def check_settings(tool):
    tool("configs --alter --topic t --add-config cleanup.policy=[delete],compression.type=lz4 "
         "--delete-config segment.jitter.ms")
    own = tool("configs --describe --entity-type topics")
    assert_eq(["cleanup.policy=delete", "compression.type=lz4"],
              sorted(re.findall(r"^  (\S+) sensitive", own.split("topic t are")[1], re.M)))
    tool("configs --describe --topic t --all", "retention.ms=604800000")
    tool("configs --describe --broker 1 --all", "num.partitions=1 ")
    tool("configs --alter --broker-defaults --add-config leader.replication.throttled.rate=7")
    tool("configs --describe --entity-type brokers", "leader.replication.throttled.rate=7")
    tool("configs --alter --broker-defaults --delete-config leader.replication.throttled.rate")
    tool("configs --alter --broker 1 --add-config num.partitions=5", status=1)
    tool("configs --describe --entity-type groups")


def check_records(tool):
    with open(tool.mount + "/topics/t/0", "ab") as f:
        f.write(b"one\ntwo\nthree\n")
    save("cut.json", {"partitions": [{"topic": "t", "partition": 0, "offset": 2}]})
    tool("records --offset-json-file cut.json", r"t-0\s+low_watermark: 2")


def check_move(tool, brokers, *replicas):
    save("topics.json", {"topics": [{"topic": "t"}]})
    proposal = tool(f"reassign --generate --topics-to-move-json-file topics.json --broker-list "
                    f"{brokers}").splitlines()[-1]
    assert_eq(2, len(json.loads(proposal)["partitions"]))
    plan(*replicas)
    tool(f"reassign --execute --throttle 1000000 {PLAN}", "Successfully started")
    tool.wait_for("replicas", *(",".join(map(str, r)) for r in replicas))
    tool(f"reassign --verify {PLAN}", "t-0 is completed", "t-1 is completed", "Clearing broker")
    assert "throttled" not in tool("configs --describe --entity-type brokers")
    tool("reassign --list", "No partition reassignments")
    tool("elect --election-type preferred --all-topic-partitions")
    tool.wait_for("leader", *(str(r[0]) for r in replicas))
    tool("elect --election-type unclean --topic t --partition 0", "Valid replica already elected")
    with open(tool.mount + "/topics/t/0", "rb") as f:
        assert_eq(b"three\n", f.read())


def check_all(tool, first, second):
    check_topics(tool, first, second)
    check_settings(tool)
    check_records(tool)


with Broker(), Kafka() as kafka:
    single = Tools(kafka.address, MNT)
    check_all(single, "1", "1")
    check_move(single, "1", [1], [1])

with kafka_cluster() as c:
    three = Tools(c.servers, c.cluster[1].mnt)
    check_all(three, "3:2", "1:3")
    check_move(three, "1,2", [1, 2], [2, 1])

    # The tool accepts only running brokers as targets, so the move starts without it.
    c.cluster[3].stop()
    three.servers = c.gateways[1].address
    assert_eq([0], Administrator(c.gateways[1].port).reassign("t", {0: [1, 3]}))
    plan([1, 3])
    three("reassign --list", "t-0: replicas: 1,3,2. adding: 3. removing: 2")
    three(f"reassign --verify --preserve-throttles {PLAN}", "t-0 is still in progress")
    three(f"reassign --cancel --preserve-throttles {PLAN}", "Successfully cancelled")
    three.wait_for("replicas", "1,2", "2,1")
