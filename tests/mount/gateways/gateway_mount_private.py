#!/usr/bin/env python3
"""A login needs no access to the path of the mount or the socket, and gains nothing from the
gateway's access to them. Gateways work even if the broker could not create its socket."""
import os

from logins import write_users
from t import (
    CASE_DIR,
    DATA,
    MNT,
    TOPICFS,
    Broker,
    append,
    assert_eq,
    expect_log,
    make_topic,
    run,
    skip,
    topic,
    wait_until,
)
from three import reserved_address
from web import Client, Web, refused

if os.geteuid():
    skip("acting as other users requires root")
UID, TOKEN = 4001, "a-long-token-of-the-shop-1234567890"


def has_own_permissions(client: Client, name: str) -> None:
    wait_until(lambda: client.get("topics").status != 401)
    assert_eq(201, client.post("topics", {"name": name}).status)
    assert_eq(UID, os.stat(topic(name)).st_uid)
    assert_eq(201, client.post(f"topics/{name}/messages", {"value": "mine"}).status)
    refused(403, client.get("topics/secret/messages"))
    refused(403, client.post("topics/secret/messages", {"value": "x"}))


def is_listening(port: int) -> bool:
    try:
        return Client(port).get("/healthz").status == 200
    except ConnectionRefusedError:
        return False


os.chmod(CASE_DIR, 0o700)
address = reserved_address()
with Broker("--http", address, "--users"), Web("--users", token=TOKEN) as web:
    write_users(f"shop uid={UID} token={TOKEN}")
    make_topic("secret")
    append("secret/0", b"hidden\n")
    os.chmod(topic("secret"), 0o700)
    own_port = int(address.rpartition(":")[2])
    wait_until(lambda: is_listening(own_port))
    has_own_permissions(Client(own_port, TOKEN), "first")
    has_own_permissions(web, "second")
    thin = {"TOPICFS_URL": "http://" + address, "TOPICFS_TOKEN": TOKEN}
    assert_eq(b"mine\n", run(TOPICFS, "file", "cat", "topics/first/0", env=thin))
    assert_eq((1, b""), run(TOPICFS, "file", "cat", "topics/secret/0", env=thin, status=None))

os.mkdir(DATA + "/socket")
expect_log("cannot listen on this socket")
with Broker(), Web("--users", token=TOKEN) as web:
    has_own_permissions(web, "third")
    assert_eq(b"hidden\n", run(TOPICFS, "file", MNT, "cat", "topics/secret/0"))
