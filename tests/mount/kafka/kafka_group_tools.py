#!/usr/bin/env python3
# flags: timeout=1200 long=java-tools
# Every mode of kafka-consumer-groups and kafka-groups works on a cluster, with both group protocols
# and with a group ID that the mount has to escape.
import re

from java_apps import Program, kafka_cluster
from t import assert_eq

GROUPS = {"classic": "team/classic", "consumer": "team/consumer"}


def tool(*argv: str) -> str:
    return kafka.tool("consumer.group.ConsumerGroupCommand", "--bootstrap-server", "SERVERS", *argv)


def rows(text: str, *columns: str) -> list[tuple[str, ...]]:
    """Some columns of a table whose cells are not empty, sorted."""
    head, *lines = (re.sub(r"\s+\((ID|-?\d+)\)", "", line).split()
                    for line in text[text.index("GROUP"):].splitlines() if line.strip())
    return sorted(tuple(line[head.index(c)] for c in columns) for line in lines)


def offsets(name: str) -> list[str]:
    return [row[1] for row in rows(tool("--describe", "--group", name), "PARTITION",
                                   "CURRENT-OFFSET")]


def check_active(protocol: str, name: str) -> None:
    describe = ("--describe", "--group", name)
    assert_eq([(name, "t", p, "3", "0", protocol) for p in "01"],
              rows(tool(*describe, "--offsets"), "GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET",
                   "LAG", "CLIENT-ID"))
    assert all(epoch.isdigit() for epoch, in rows(tool(*describe, "--verbose"), "LEADER-EPOCH"))
    assert_eq([(protocol, "2")], rows(tool(*describe, "--members"), "CLIENT-ID", "#PARTITIONS"))
    assert_eq([("t:0,1", "t:0,1" if protocol == "consumer" else "-")],
              rows(tool(*describe, "--members", "--verbose"), "CURRENT-ASSIGNMENT",
                   "TARGET-ASSIGNMENT"))
    for verbose in ((), ("--verbose",)):
        assert_eq([("uniform" if protocol == "consumer" else "range", "Stable", "1")],
                  rows(tool(*describe, "--state", *verbose), "ASSIGNMENT-STRATEGY", "STATE",
                       "#MEMBERS"))
    assert_eq([(name, protocol.title(), "Stable")],
              rows(tool("--list", "--type", protocol, "--state", "stable"), "GROUP", "TYPE",
                   "STATE"))
    assert_eq([(name, protocol.title(), "consumer")],
              rows(kafka.tool("GroupsCommand", "--bootstrap-server", "SERVERS", "--list",
                              "--group-type", protocol), "GROUP", "TYPE", "PROTOCOL"))
    assert "subscribed" in tool("--delete-offsets", "--group", name, "--topic", "t")
    assert "GroupNotEmptyException" in tool("--delete", "--group", name)
    assert "inactive" in tool("--reset-offsets", "--group", name, "--all-topics", "--to-earliest",
                              "--execute")


def check_inactive(name: str) -> None:
    reset = ("--reset-offsets", "--group", name)
    for mode, expected in ((("--to-earliest",), "0"), (("--shift-by", "2"), "2"),
                           (("--to-current",), "2"), (("--to-latest",), "3"),
                           (("--by-duration", "PT1H"), "0"), (("--to-offset", "1"), "1"),
                           (("--to-datetime", "2000-01-01T00:00:00.000"), "0")):
        assert_eq([(expected,)] * 2,
                  rows(tool(*reset, "--topic", "t", *mode, "--execute"), "NEW-OFFSET"))
    with open("plan.csv", "w", encoding="utf-8") as f:
        f.write(tool(*reset, "--topic", "t:1", "--to-offset", "2", "--dry-run", "--export"))
    assert_eq(["0", "0"], offsets(name))
    tool(*reset, "--from-file", "plan.csv", "--execute")
    assert "Successful" in tool("--delete-offsets", "--group", name, "--topic", "t:0")
    assert_eq(["2"], offsets(name))
    assert "successful" in tool("--delete", "--group", name)


with kafka_cluster() as kafka:
    kafka.create("t", 2)
    for partition in (0, 1):
        kafka.cluster[1].append(f"topics/t/{partition}", b"one\ntwo\nthree\n")
    for kind, group in GROUPS.items():
        with Program(kind, "kafka-java", "org.apache.kafka.tools.consumer.ConsoleConsumer",
                     "--bootstrap-server", kafka.servers, "--topic", "t", "--group", group,
                     "--from-beginning", "--command-property", f"group.protocol={kind}",
                     "--command-property", f"client.id={kind}",
                     "--command-property", "auto.commit.interval.ms=100") as consumer:
            consumer.wait_for(lambda: consumer.output().count("three") == 2, "it has read all")
            consumer.wait_for(lambda g=group: offsets(g) == ["3", "3"], "it has committed")
            check_active(kind, group)
            consumer.process.terminate()
            consumer.process.wait(60)
    assert_eq(sorted(GROUPS.values()), sorted(tool("--list").split()))
    for option in ((), ("--consumer",), ("--protocol", "consumer")):
        assert_eq([(name, kind.title()) for kind, name in GROUPS.items()],
                  rows(kafka.tool("GroupsCommand", "--bootstrap-server", "SERVERS", "--list",
                                  *option), "GROUP", "TYPE"))
    assert_eq(2, tool("--describe", "--all-groups", "--state").count("Empty"))
    for group in GROUPS.values():
        check_inactive(group)
    assert_eq("", tool("--list").strip())
