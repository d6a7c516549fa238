#!/usr/bin/env python3
# A client without a login can create the first users, but no login for root or the broker's user.
from clients import Kafka
from t import *
from web import Web, refused

# isort: split
from confluent_kafka.admin import (AdminClient, ScramCredentialInfo, ScramMechanism,
                                   UserScramCredentialUpsertion)

REASON = "without a login"


def set_password(kafka, user, login=None):
    """Returns the error, or None."""
    admin = AdminClient({"bootstrap.servers": kafka.address} | (login or {}))
    change = UserScramCredentialUpsertion(
        user, ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), b"pw")
    return admin.alter_user_scram_credentials([change])[user].exception(60)


def put(web, **user):
    return web.post("users", user)


with Broker():
    with Web() as anonymous, Kafka() as gateway:
        assert_eq(204, put(anonymous, name="first", password="pw").status)
        assert_eq(None, set_password(gateway, "second"))
        for uid in 0, os.geteuid():
            refused(403, put(anonymous, name="new", uid=uid, password="pw"), REASON)
            refused(403, put(anonymous, name="first", uid=uid), REASON)
        assert REASON in str(set_password(gateway, "root"))

        append("../cluster/users", b"own uid=%d\n" % os.geteuid())
        before = read("../cluster/users")
        refused(403, put(anonymous, name="own", password="pw"), REASON)
        refused(403, put(anonymous, name="own", generate_token="t"), REASON)
        assert REASON in str(set_password(gateway, "own"))
        assert_eq(before, read("../cluster/users"))

    TOKEN = "0123456789abcdef" * 2
    append("../cluster/users", f"own password=pw token={TOKEN}\n".encode())
    with Web("--users") as guarded, Kafka("--users") as gateway:
        wait_until(lambda: guarded.another(TOKEN).get("me").status == 200, 60)
        assert_eq(204, put(guarded.another(TOKEN), name="own", password="pw").status)
        assert_eq(None, set_password(gateway, "own", {
            "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
            "sasl.username": "own", "sasl.password": "pw"}))

    with open(CASE_DIR + "/security", "w", encoding="utf-8") as f:
        f.write("listener.name.open.user=own\n")
    with Kafka("--users", "--security", f.name, listen="open=127.0.0.1:0") as gateway:
        assert REASON in str(set_password(gateway, "own"))
