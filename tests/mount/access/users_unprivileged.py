#!/usr/bin/env python3
# flags: slow
# An unprivileged broker starts its gateways with --users and --client-ca from the environment. Its
# user can change users, except for root. A gateway of any other user gets no verifiers.
import pwd

from t import *
from beside import Beside
from clients import *
from kafka_wire import Connection
from logins import *
from oidc import Provider
from web import Client, refused

if os.geteuid():
    skip("needs root")
NOBODY = pwd.getpwnam("nobody").pw_uid
HOME = CASE_DIR + "/home"
SOCKET = HOME + "/socket"


def binary_of(uid):
    path = f"{CASE_DIR}/as{uid}"
    with open(path, "w", encoding="utf-8") as f:
        f.write(f"#!/bin/sh\nexec setpriv --reuid={uid} --regid={uid} --clear-groups "
                '"$TOPICFS" "$@"\n')
    os.chmod(path, 0o755)
    return path


def write_as(uid, text, status=0):
    run(binary_of(uid), "file", SOCKET, "write", "cluster/users", stdin=text.encode() + b"\n",
        status=status, cwd="/")


def port_of(name):
    with open(LOG, encoding="utf-8") as f:
        found = re.search(rf"{name}: ready: .*:(\d+)", f.read())
    return found and int(found[1])


def check_rejected(message, *argv):
    done = subprocess.run(argv, capture_output=True, text=True, timeout=20, check=False)
    assert done.returncode == 2 and message in done.stderr, done


os.chmod(CASE_DIR, 0o755)
os.mkdir(HOME)
make_certificates("anna")
run("chown", "-R", str(NOBODY), "home", "tls", "clients", cwd=CASE_DIR)
for command in (("kafka", "--data", "d"), ("broker", "--data", "d", "--http", "default")):
    check_rejected("--anonymous", TOPICFS, *command, "--users", "--anonymous")
    check_rejected("requires --users", TOPICFS, *command, "--client-ca", "clients/ca.pem")

with open(LOG, "ab") as log:
    broker = subprocess.Popen(
        [binary_of(NOBODY), "broker", "--from-env", "--data", HOME + "/data", "--socket", SOCKET,
         "--kafka", "127.0.0.1:0", "--http", "127.0.0.1:0"], stderr=log,
        env=os.environ | {"TOPICFS_USERS": "true", "TOPICFS_CLIENT_CA": "clients/ca.pem",
                          "TOPICFS_TLS_CERT": "tls/gateway.pem",
                          "TOPICFS_TLS_KEY": "tls/gateway.key"})
wait_until(lambda: port_of("kafka") and port_of("http"), READY_S, "the gateways are ready")
write_as(NOBODY, "anna password=pw\nnobody password=own")
write_as(NOBODY, "root password=pw", 1)
assert scram(Connection(port_of("kafka"), ca_file="tls/ca.pem"), MECHANISMS[1], "anna", "pw")
web = Client(port_of("http"), tls="tls/ca.pem")
refused(401, web.get("topics"))
assert_eq(201, web.post("topics", {"name": "t"}, **basic("anna", "pw")).status)
refused(403, web.post("topics/t/messages", {"value": "x"}, **basic("nobody", "own")))
run("curl", "-sf", "--noproxy", "*", "--cacert", "tls/ca.pem", "--cert", "clients/anna.pem",
    "--key", "clients/anna.key", "-H", "Content-Type: text/plain", "-d", "x",
    f"https://127.0.0.1:{port_of('http')}/api/v1/topics/t/messages", cwd=CASE_DIR)

# Another administrator cannot become the broker's user.
run(TOPICFS, "file", SOCKET, "write", "cluster/acls", stdin=b"allow User:4000 all cluster\n",
    cwd="/")
write_as(4000, "bob")
write_as(4000, "nobody password=stolen", 1)
expect_log("cannot read the cluster's users")
with Beside("http", "--socket", SOCKET, "--users", mount=None, binary=binary_of(4000)) as other:
    refused(503, Client(other.port).get("topics", **basic("anna", "pw")))
# A gateway needs no list of users to reject a bad token.
provider = Provider()
options = provider.options()
with Beside("http", "--socket", SOCKET, *options, mount=None, binary=binary_of(4000)) as other:
    refused(401, Client(other.port, provider.token("anna", aud="other")).get("topics"), "audience")
    refused(503, Client(other.port, provider.token("anna")).get("topics"))
broker.terminate()
assert_eq(0, broker.wait(STOP_S))
