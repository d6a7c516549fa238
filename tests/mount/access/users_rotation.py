#!/usr/bin/env python3
# With password.next, both passwords work with every method until `password=` ends the rotation. A
# failed login names the user in `errors` only if the user exists.
from logins import *

from clients import Kafka
from t import *
from web import Client, Web


def logs_in(user: str, password: str) -> bool:
    results = {scram(Connection(kafka.port), mechanism, user, password) for mechanism in MECHANISMS}
    results.add(not Connection(kafka.port).log_in(user, password))
    results.add(Client(web.port).get("topics", **basic(user, password)).status == 200)
    assert_eq(1, len(results), "all methods agree")
    return results.pop()


def await_passwords(**works: bool) -> None:
    """A login with a password that no gateway has seen makes them read the users again."""
    assert not logs_in("shop", os.urandom(8).hex())
    assert_eq(works, {password: logs_in("shop", password) for password in works})


def salt() -> bytes:
    return start_sasl(Connection(kafka.port), MECHANISMS[0], 1)(b"n,,n=shop,r=x").split(b",")[1]


if os.geteuid():
    skip("needs root")
with Broker() as broker, Kafka("--users") as kafka, Web("--users") as web:
    write_users("shop password=old")
    assert not logs_in("shop", "wrong")
    for gateway in "Kafka", "HTTP":
        wait_until(lambda name=gateway: errors_lines(f"{name} gateway.*the last as user shop from"))
    assert_errno("ENOENT", write_users, "nobody-yet password.next=new")
    first_salt = salt()
    write_users("shop password.next=new")
    assert list_users()[0].endswith("credentials=SCRAM-SHA-256,SCRAM-SHA-512,password.next")
    write_users(list_users()[0])
    await_passwords(old=True, new=True)
    write_users("shop password=new")
    await_passwords(old=False, new=True)
    assert_eq(first_salt, salt(), "a login in progress keeps working")

    write_users("shop password.next=third")
    write_users("remove shop password.next")
    await_passwords(new=True, third=False)

    write_users("shop password.next=third")
    salted = hashlib.pbkdf2_hmac("sha256", b"fourth", b"salt", 4096)
    upsertion = b"\5shop\1" + struct.pack(">i", 4096) + b"\5salt\x21" + salted + b"\0"
    write_users("root password=admin")
    admin = Connection(kafka.port)
    assert scram(admin, MECHANISMS[0], "root", "admin")
    admin.ask(51, 0, b"\0\1\2" + upsertion + b"\0")
    assert_eq([False, False, True], [scram(Connection(kafka.port), MECHANISMS[0], "shop", password)
                                     for password in ("new", "third", "fourth")])

with Broker(), Kafka("--users") as kafka:
    assert scram(Connection(kafka.port), MECHANISMS[1], "shop", "third")
    assert not scram(Connection(kafka.port), MECHANISMS[1], "typed-secret", "x")
    wait_until(lambda: errors_lines("failed logins.*the last from"))
    assert not errors_lines("typed-secret")
