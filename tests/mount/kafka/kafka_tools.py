#!/usr/bin/env python3
# flags: timeout=600 long=java-tools
# Kafka's tools for brokers, offsets and transactions report the true state of a cluster.
from three import *
from clients import *
from kafka_wire import *
from java_apps import Program, kafka_cluster

AT = ("--bootstrap-server", "SERVERS")


def table(text):
    """The rows of a table with a header."""
    head, *rows = [line.split() for line in text.splitlines() if line.strip()]
    return [dict(zip(head, row)) for row in rows]


def check_brokers():
    listed = c.tool("BrokerApiVersionsCommand", *AT)
    assert_eq([str(n) for n in NODES], sorted(re.findall(r"\(id: (\d+)", listed)))
    assert_eq(3, listed.count("DescribeLogDirs(35): 1 to 5 [usable: 5]"))
    features = re.findall(r"Feature: (\S+).*FinalizedVersionLevel: (\d+)",
                          c.tool("FeatureCommand", *AT, "describe"))
    assert_eq([("group.version", "1"), ("share.version", "1"), ("transaction.version", "2")],
              features)
    status = dict(re.findall(r"(\w+): +(.*)",
                             c.tool("MetadataQuorumCommand", *AT, "describe", "--status")))
    assert_eq(f"Cluster ID: {status['ClusterId']}\n", c.tool("ClusterTool", "cluster-id", *AT))
    assert b"\ntopicfs_active_controller 1" in c.cluster[int(status["LeaderId"])].read("metrics")
    assert_eq({n.number: [f"CONTROLLER://127.0.0.1:{n.port}"] for n in c.cluster},
              {v["id"]: v["endpoints"] for v in json.loads(status["CurrentVoters"])})
    rows = c.tool("MetadataQuorumCommand", *AT, "describe", "--replication", "--human-readable")
    assert_eq(["Leader", "Follower", "Follower"], [r.split()[-1] for r in rows.splitlines()[1:]])


def check_logs():
    c.cluster[1].append("topics/t/1", b"%s\n" % (b"x" * 999) * 100)
    c.cluster.converge("t")
    got = c.tool("LogDirsCommand", *AT, "--describe", "--topic-list", "t").splitlines()[-1]
    directories = {b["broker"]: b["logDirs"][0] for b in json.loads(got)["brokers"]}
    for node in c.cluster:
        assert_eq(node.data, directories[node.number]["logDir"])
        assert_eq({"t-0": 0, "t-1": 10}, {p["partition"]: p["size"] // 10000
                                          for p in directories[node.number]["partitions"]})
    with open("delete.json", "w", encoding="utf-8") as f:
        json.dump({"version": 1, "partitions": [{"topic": "t", "partition": 1, "offset": 7}]}, f)
    assert "low_watermark: 7" in c.tool("DeleteRecordsCommand", *AT, "--offset-json-file",
                                        "delete.json")
    for when, wanted in (("latest", ["t:0:0", "t:1:100"]), ("earliest", ["t:0:0", "t:1:7"]),
                         ("earliest-pending-upload", [])):
        assert_eq(wanted, c.tool("GetOffsetShell", *AT, "--topic", "t", "--time", when).split())
    with Program("verify", "kafka-java", "org.apache.kafka.tools.ReplicaVerificationTool",
                 "--broker-list", c.servers, "--topics-include", "t", "--time", "-2",
                 "--report-interval-ms", "100") as verify:
        verify.wait_for(lambda: re.search(r"max lag is 0 .* among 2 partitions", verify.output()),
                        "the replicas are compared")
        assert "doesn't match" not in verify.output(), verify.output()


def check_transactions():
    def tool(*argv):
        return table(c.tool("TransactionsCommand", *AT, *argv))
    via = Connection(c.gateways[1].port)
    x, idle = Transactional(via, b"a/b", 600000), Transactional(via, b"idle")
    assert_eq([0, 0], [x.begin(), x.produce(0, b"1", b"2", partition=1)])
    assert_eq([("a/b", str(x.id), "Ongoing"), ("idle", str(idle.id), "Empty")],
              sorted((r["TransactionalId"], r["ProducerId"], r["TransactionState"])
                     for r in tool("list")))
    (row,) = tool("describe", "--transactional-id", "a/b")
    assert_eq(("Ongoing", "600000", "t-1"),
              (row["TransactionState"], row["TransactionTimeoutMs"], row["TopicPartitions"]))
    (row,) = tool("describe-producers", "--topic", "t", "--partition", "1")
    assert_eq((str(x.id), "1", "100"),
              (row["ProducerId"], row["LastSequence"], row["CurrentTransactionStartOffset"]))
    # With no timeout, the open transaction is a candidate until the coordinator confirms it.
    assert_eq([], tool("find-hanging", "--topic", "t", "--max-transaction-timeout", "0"))
    assert_eq([], tool("find-hanging", "--broker-id", "2", "--max-transaction-timeout", "0"))
    c.tool("TransactionsCommand", *AT, "forceTerminateTransaction", "--transactionalId", "a/b")
    assert_eq(47, x.commit(), "the producer is fenced")
    assert_eq("Empty", tool("describe", "--transactional-id", "a/b")[0]["TransactionState"])
    assert_eq(93, len(c.lines("t")))


def check_unregister():
    via = Connection(c.gateways[1].port)
    for node, error in (3, 42), (9, 102), (-1, 102):  # Broker 3 is up and hosts replicas.
        assert_eq(error, error_at(via.ask(64, 0, pack("bib", 0, node, 0)), 5))
    c.gateways[3].stop()
    c.cluster[3].stop()
    wait_until(lambda: b"state=down" in c.cluster[1].read("cluster/brokers"), 30)
    c.tool("ClusterTool", "unregister", "--bootstrap-server", c.gateways[1].address, "--id", "3")
    assert_eq([b"1", b"2"], re.findall(rb"^id=(\d+)", c.cluster[1].read("cluster/brokers"), re.M))


with kafka_cluster() as c:
    c.create("t", 2)
    check_brokers()
    check_logs()
    check_transactions()
    check_unregister()
