#!/usr/bin/env python3
# Kafka's requests set, describe and delete SCRAM credentials. An upsert creates the user. Only an
# administrator may send them, and only root can change a user with uid 0.
from t import *
from clients import *
from confluent_kafka import KafkaException
from confluent_kafka.admin import (AdminClient, ScramCredentialInfo, ScramMechanism,
                                   UserScramCredentialDeletion, UserScramCredentialUpsertion)
from kafka_wire import Connection, error_at
from logins import *

if os.geteuid():
    skip("needs root")
SHA256, SHA512 = ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512
DENIED, NOT_FOUND, DUPLICATE, UNACCEPTABLE = 31, 91, 92, 93


def admin_as(user):
    return AdminClient({"bootstrap.servers": kafka.address, "security.protocol": "SASL_PLAINTEXT",
                        "sasl.mechanism": MECHANISMS[0], "sasl.username": user,
                        "sasl.password": "pw"})


def upsert(user, mechanism=SHA256, iterations=4096, password=b"pw"):
    return UserScramCredentialUpsertion(user, ScramCredentialInfo(mechanism, iterations), password)


def outcome(future):
    try:
        return future.result(20)
    except KafkaException as e:
        return e.args[0].code()


def alter(admin, *changes):
    futures = admin.alter_user_scram_credentials(list(changes))
    return {user: outcome(future) for user, future in futures.items()}


def describe(admin, user):
    got = outcome(admin.describe_user_scram_credentials([user])[user])
    return got if isinstance(got, int) else [(i.mechanism, i.iterations)
                                             for i in got.scram_credential_infos]


os.chmod(CASE_DIR, 0o755)
with Broker(), Kafka("--users") as kafka:
    write_users("root password=pw\nbare")
    root = admin_as("root")
    assert_eq({"anna": None, "a,b": None, "few": UNACCEPTABLE, "a b": UNACCEPTABLE,
               "twice": DUPLICATE, "bare": NOT_FOUND, "missing": NOT_FOUND},
              alter(root, upsert("anna"), upsert("twice"), upsert("few", iterations=4095),
                    upsert("anna", SHA512, 8192, b"other"), upsert("a b"), upsert("twice"),
                    upsert("a,b"), UserScramCredentialDeletion("bare", SHA256),
                    UserScramCredentialDeletion("missing", SHA256)))
    assert_eq(["a,b", "anna", "bare", "root"], [line.split()[0] for line in list_users()])
    assert_eq([(SHA256, 4096), (SHA512, 8192)], describe(root, "anna"))
    assert_eq(NOT_FOUND, describe(root, "bare"))
    assert_eq(["a,b", "anna", "root"], sorted(outcome(root.describe_user_scram_credentials())))
    assert scram(Connection(kafka.port), MECHANISMS[0], "a,b", "pw")
    assert scram(Connection(kafka.port), MECHANISMS[1], "anna", "other")
    Connection(kafka.port, "anna", "other")

    anna = admin_as("anna")
    assert_eq({"anna": DENIED}, alter(anna, upsert("anna")))
    # librdkafka crashes if this request fails as a whole.
    response = Connection(kafka.port, "anna", "pw").ask(50, 0, b"\0\0\0")
    assert_eq(DENIED, error_at(response, 5))
    assert_eq(b"\1\0", response[-2:], "no users are listed")
    run("tee", MNT + "/cluster/acls", stdin=b"allow User:anna alter cluster\n")
    assert_eq({"root": DENIED, "anna": None},
              alter(anna, upsert("root"), UserScramCredentialDeletion("anna", SHA512)))
    assert_eq([(SHA256, 4096)], describe(anna, "anna"))
    assert not scram(Connection(kafka.port), MECHANISMS[1], "anna", "other")
    del root, anna
