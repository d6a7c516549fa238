#!/usr/bin/env python3
# An unprivileged user runs the broker and both gateways without /dev/fuse. The HTTP API, the schema
# registry, the console and a Kafka consumer group work, and tokens give other users' permissions.
import os
import pwd
import subprocess

from beside import Beside
from clients import Kafka
from confluent_kafka import Consumer, Producer
from t import CASE_DIR, LOG, READY_S, STOP_S, assert_eq, fail, run, skip, wait_until
from web import Client, refused

HOME = CASE_DIR + "/home"
DATA = HOME + "/data"
NOBODY = pwd.getpwnam("nobody")
READ_RULE = {"permission": "allow", "principal": "User:*", "operation": "read",
             "resource_type": "topic", "name": "t"}
# It runs in a mount namespace whose /dev has only a few devices.
SANDBOX = f"""#!/bin/sh -e
exec unshare --mount --propagation private sh -ec '
mount -t tmpfs -o mode=755 none /dev
mknod -m 666 /dev/null c 1 3
mknod -m 666 /dev/urandom c 1 9
exec setpriv --reuid={NOBODY.pw_uid} --regid={NOBODY.pw_gid} --clear-groups --no-new-privs "$@"
' sh "$TOPICFS" "$@"
"""
if os.geteuid():
    skip("only root can create the sandbox")


def consume(address, protocol, cnt):
    consumer = Consumer({"bootstrap.servers": address, "group.id": protocol,
                         "group.protocol": protocol, "auto.offset.reset": "earliest",
                         "enable.auto.commit": False})
    consumer.subscribe(["t"])
    values = [m.value() for m in consumer.consume(cnt, 20)]
    consumer.commit(asynchronous=False)
    consumer.close()
    return values


def use(web, address):
    assert_eq(200, web.get("/healthz").status)
    assert b"<script" in web.ask("GET", "/", check=False).body
    assert_eq(201, web.post("topics", {"name": "t"}).status)
    assert_eq(201, web.post("topics/t/messages", {"value": "http"}).status)
    assert_eq(200, web.post("/subjects/s/versions", {"schema": '"string"'}).status)
    assert_eq('"string"', web.get("/subjects/s/versions/1").json["schema"])

    producer = Producer({"bootstrap.servers": address})
    producer.produce("t", b"kafka")
    assert_eq(0, producer.flush(20))
    assert_eq(["http", "kafka"],
              [m["value"] for m in web.get("topics/t/messages").json["messages"]])
    for protocol in ("classic", "consumer"):
        assert_eq([b"http", b"kafka"], consume(address, protocol, 2))
        assert_eq(b"2", file("cat", f"groups/{protocol}/offsets/t/0").split()[0])

    # The gateway is not root, but it runs as the broker's user.
    other = Client(web.http.port, "other")
    refused(403, other.get("topics/t/messages"))
    assert_eq(204, web.post("acls", {"acls": [READ_RULE]}).status)
    assert_eq(200, other.get("topics/t/messages").status)
    assert_eq(204, web.post("acls/delete", {"acls": [READ_RULE]}).status)
    refused(403, other.post("topics/t/messages", {"value": "denied"}))
    assert_eq(201, other.post("topics", {"name": "theirs"}).status)
    assert_eq(201, other.post("topics/theirs/messages", {"value": "x"}).status)
    refused(403, web.post("topics/theirs/messages", {"value": "denied"}))
    file("chmod", "700", "topics/t")
    refused(403, other.get("topics/t/messages"))
    assert_eq(200, web.get("topics/t/messages").status)


def file(*argv):
    return run(sandbox, "file", DATA, *argv, cwd="/")


def is_ready():
    if broker.poll() is not None:
        fail("the broker has ended")
    with open(LOG, "rb") as f:
        return b"broker: ready" in f.read()


os.chmod(CASE_DIR, 0o755)
os.umask(0o022)
os.mkdir(HOME)
os.chown(HOME, NOBODY.pw_uid, NOBODY.pw_gid)
sandbox = CASE_DIR + "/sandbox"
with open(sandbox, "w", encoding="utf-8") as f:
    f.write(SANDBOX)
os.chmod(sandbox, 0o755)
with open("tokens", "w", encoding="utf-8") as f:
    f.write("own nobody\nother daemon\n")
with open(LOG, "ab") as log:
    broker = subprocess.Popen([sandbox, "broker", "--data", DATA], stderr=log)
wait_until(is_ready, READY_S, "the broker is ready")
assert_eq(["null", "urandom"], sorted(os.listdir(f"/proc/{broker.pid}/root/dev")))
assert_eq(NOBODY.pw_uid, os.stat(DATA).st_uid)
with Beside("http", "--data", DATA, "--tokens", "tokens", mount=None, binary=sandbox) as http, \
        Kafka("--data", DATA, mount=None, binary=sandbox) as kafka:
    use(Client(http.port, "own"), kafka.address)
broker.terminate()
assert_eq(0, broker.wait(STOP_S))
