#!/usr/bin/env python3
# flags: follower
# librdkafka creates, describes and deletes the rules of cluster/acls, and obeys them.
import os

from clients import Kafka
from t import CASE_DIR, MNT, Broker, append, assert_eq, make_topic, read, skip, topic

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, admin


def login(user: str) -> dict[str, object]:
    return {
        "bootstrap.servers": kafka.address,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": user,
        "sasl.password": user + "-token",
    }


def binding(kind: str, name: str, pattern: str, op: str, effect="ALLOW", host="*"):
    return admin.AclBinding(kind, name, pattern, "User:1001", host, op, effect)


def selection(kind="ANY", name=None, pattern="ANY", op="ANY"):
    return admin.AclBindingFilter(kind, name, pattern, None, None, op, "ANY")


def error_of(future) -> int:
    try:
        future.result(20)
    except KafkaException as e:
        return e.args[0].code()
    return 0


def rules() -> set[str]:
    return set(read("../cluster/acls").decode().splitlines())


if os.geteuid():
    skip("needs root")
os.umask(0o077)
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.write("root-token root\n1001-token 1001:1001\n")
with Broker("--set", "mount.kernel.permissions=false"), Kafka("--tokens", "tokens") as kafka:
    for each in ("team.in", "team.out", "hidden"):
        make_topic(each)
    os.chmod(topic("hidden"), 0o777)
    os.mkdir(MNT + "/groups/team.g")
    append("team.in/0", b"x\n")
    append("../cluster/acls", b"allow User:1001 read subject s\n")
    root, member = admin.AdminClient(login("root")), admin.AdminClient(login("1001"))
    wanted = [
        binding("TOPIC", "team.", "PREFIXED", "READ"),
        binding("TOPIC", "team.out", "LITERAL", "WRITE"),
        binding("GROUP", "team.", "PREFIXED", "READ"),
        binding("TRANSACTIONAL_ID", "*", "LITERAL", "WRITE"),
        binding("TOPIC", "hidden", "LITERAL", "DESCRIBE", "DENY"),
    ]
    invalid = [
        binding("TOPIC", "t", "LITERAL", "READ", host="10.0.0.1"),
        binding("TOPIC", "t\nallow", "LITERAL", "READ"),
    ]
    results = root.create_acls(wanted + invalid)
    assert_eq([0] * 5 + [KafkaError.INVALID_REQUEST] * 2, [error_of(results[b]) for b in results])
    assert "allow User:1001 read topic team.*" in rules()
    assert_eq(sorted(wanted), sorted(root.describe_acls(selection()).result(20)))
    for pattern, expected in (("MATCH", wanted[:2]), ("LITERAL", wanted[1:2]), ("PREFIXED", [])):
        found = root.describe_acls(selection("TOPIC", "team.out", pattern)).result(20)
        assert_eq(sorted(expected), sorted(found), pattern)
    for attempt in (member.create_acls(wanted[:1]) | member.delete_acls([selection()])).values():
        assert_eq(KafkaError.CLUSTER_AUTHORIZATION_FAILED, error_of(attempt))
    assert "hidden" not in member.list_topics(timeout=20).topics

    # The usual rules of a transactional application are enough, although every mode is 700.
    consumer = Consumer(login("1001") | {"group.id": "team.g", "auto.offset.reset": "earliest"})
    consumer.subscribe(["team.in"])
    record = consumer.poll(20)
    producer = Producer(login("1001") | {"transactional.id": "team.p"})
    producer.init_transactions(20)
    producer.begin_transaction()
    producer.produce("team.out", record.value())
    position = consumer.position(consumer.assignment())
    producer.send_offsets_to_transaction(position, consumer.consumer_group_metadata(), 20)
    producer.commit_transaction(20)
    consumer.close()
    assert_eq((b"x\n", b"1\n"), (read("team.out/0"), read("../groups/team.g/offsets/team.in/0")))

    (deleted,) = root.delete_acls([selection(op="READ")]).values()
    assert_eq(sorted([wanted[0], wanted[2]]), sorted(deleted.result(20)))
    (deleted,) = root.delete_acls([selection()]).values()
    assert_eq(3, len(deleted.result(20)))
    assert_eq({"allow User:1001 read subject s"}, rules())
