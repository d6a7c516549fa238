#!/usr/bin/env python3
# flags: timeout=300 long=java-clients
# kafka-acls.sh adds, lists and removes the rules of cluster/acls.
from clients import Kafka
from java_apps import JAVA, SOURCE
from t import Broker, assert_eq, read, run


def acls(line: str) -> str:
    tool = (*JAVA, "-cp", SOURCE + "/build/kafka-java/*", "org.apache.kafka.tools.AclCommand")
    return run(*tool, "--bootstrap-server", kafka.address, *line.split(), limit_s=120).decode()


def rules() -> set[str]:
    return set(read("../cluster/acls").decode().splitlines())


with Broker(), Kafka() as kafka:
    team = "--topic billing. --resource-pattern-type prefixed"
    acls(f"--add --allow-principal User:anna --producer --consumer --group billing. {team}")
    acls(f"--add --deny-principal NotGroup:2000 --operation All {team}")
    acls("--add --allow-principal User:ops --operation Alter --cluster")
    others = {
        "allow User:anna read group billing.*",
        "allow User:ops alter cluster",
    }
    operations = ("read", "write", "create", "describe")
    on_topics = {f"allow User:anna {each} topic billing.*" for each in operations}
    assert_eq(others | on_topics | {"deny NotGroup:2000 all topic billing.*"}, rules())
    listed = acls("--list --topic billing.orders --resource-pattern-type match")
    assert_eq(5, listed.count("principal="), listed)
    acls(f"--remove --force --deny-principal NotGroup:2000 --operation All {team}")
    assert_eq(others | on_topics, rules())
    acls(f"--remove --force {team}")
    assert_eq(others, rules())
