#!/usr/bin/env python3
# flags: timeout=600 long=java-clients
# Kafka's Java share consumer and its tools work with queues, also next to a shell loop.
import os
import subprocess

from clients import Kafka
from t import (
    CASE_DIR,
    Broker,
    append,
    assert_eq,
    committed,
    get,
    group,
    make_group,
    make_topic,
    records,
    run,
    state,
    wait_until,
)

SOURCE = os.environ["SOURCE"]
JAVA = ("java", "-XX:TieredStopAtLevel=1", "-cp", SOURCE + "/build/kafka-java/*")
SCENARIOS = SOURCE + "/tests/mount/kafka/kafka_share_java.java"
TOOLS = "org.apache.kafka.tools."


def java(*argv):
    return run(*JAVA, *argv, cwd=CASE_DIR, limit_s=120).decode().splitlines()


def tool(name, argv):
    return java(name, "--bootstrap-server", kafka.address, *argv.split())


def groups_tool(argv):
    return [line.split() for line in tool(TOOLS + "consumer.group.ShareGroupCommand", argv) if line]


def start(name, lines, *settings):
    make_topic(name)
    make_group(name, "mode=queue", "redelivery.backoff.ms=0", *settings)
    append(name + "/0", lines)


def lines_of(path):
    with open(path, encoding="utf-8") as f:
        return [line.split()[0] for line in f if line.endswith("\n")]


def explicit():
    start("explicit", b"accept\nrelease\nreject\nrenew\n")
    assert_eq(["accept 1", "reject 1", "release 1", "release 2", "renew 1", "renew 1"],
              sorted(java(SCENARIOS, kafka.address, "explicit", "explicit", "6")))
    assert_eq(4, committed("explicit", "explicit"))
    assert_eq(["reject"], [r["value"] for r in records("explicit.dlq/all.json")])


def expiry():
    start("expiry", b"job\n", "lease.ms=3000")
    assert_eq(["job 1", "job 2", "expired"], java(SCENARIOS, kafka.address, "expiry", "expiry"))
    assert_eq(1, committed("expiry", "expiry"))


def with_shell_loop():
    start("mixed", b"", "lease.ms=600000")
    loop = ("bash", "-c", 'while read -r job; do echo "$job"; done < "$0"',
            group("mixed/topics/mixed"))
    sent = []

    def both_work():
        sent.append(str(len(sent)))
        append("mixed/0", sent[-1].encode() + b"\n")
        return min(len(lines_of("java")), len(lines_of("shell"))) > 20

    with open("java", "wb") as out, open("shell", "wb") as shell:
        workers = [subprocess.Popen([*JAVA, SCENARIOS, kafka.address, "implicit", "mixed"],
                                    stdout=out),
                   subprocess.Popen(loop, stdout=shell)]
    try:
        wait_until(lambda: len(state("mixed")["members"]) == 2, 60)
        wait_until(both_work, 60)
        wait_until(lambda: committed("mixed", "mixed") == len(sent), 30)
        assert_eq(sent, sorted(lines_of("java") + lines_of("shell"), key=int))
        assert_eq(3, len(groups_tool("--describe --group mixed --members")))
    finally:
        for worker in workers:
            worker.kill()
            worker.wait()


def tools():
    make_topic("t")
    append("t/0", b"a\nb\nc\n")
    configs = "--entity-type groups --entity-name g "
    tool(TOOLS + "ConfigCommand", configs + "--alter --add-config "
         "share.auto.offset.reset=earliest,share.delivery.count.limit=3,"
         "errors.deadletterqueue.topic.name=dlq.g,errors.deadletterqueue.copy.record.enable=true")
    assert {"max.deliveries=3", "dlq=dlq.g"} <= set(get("g/config").split())
    assert "share.delivery.count.limit=3" in "".join(
        tool(TOOLS + "ConfigCommand", configs + "--describe"))
    assert_eq(["a", "b", "c"], tool(TOOLS + "consumer.ConsoleShareConsumer",
                                    "--group g --topic t --max-messages 3"))
    assert ["g", "Empty"] in groups_tool("--list --state")
    assert_eq(["g", "t", "0", "3", "0"], groups_tool("--describe --group g")[-1])
    groups_tool("--reset-offsets --group g --topic t --to-earliest --execute")
    assert_eq(0, committed("g", "t"))
    groups_tool("--delete-offsets --group g --topic t")
    assert_eq({}, state("g")["offsets"])
    groups_tool("--delete --group g")
    assert not os.path.exists(group("g"))


with Broker(), Kafka() as kafka:
    for check in (explicit, expiry, with_shell_loop, tools):
        check()
