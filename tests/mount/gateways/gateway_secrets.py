#!/usr/bin/env python3
# flags: waits timeout=120
# Both gateways reload their certificate and tokens, keep the old ones if the new ones are invalid,
# and survive SIGHUP. Only the connections of a deleted token are closed. A token may name a uid
# that has no account.
import shutil
import ssl

from t import *
from clients import *
from kafka_wire import Connection, batch
from web import Client, Web

if os.geteuid():
    skip("needs root")
OPTIONS = ("--tokens", "now/tokens", "--tls-cert", "now/cert.pem", "--tls-key", "now/key.pem")


def install(name, tokens):
    """Replaces all files through a symbolic link, as Kubernetes does."""
    os.mkdir(name)
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-keyout", "key.pem", "-out", "cert.pem", "-days", "2", "-subj", f"/CN={name}", "-addext",
        "subjectAltName=IP:127.0.0.1,DNS:localhost", cwd=f"{CASE_DIR}/{name}")
    write_tokens(tokens, name)
    os.symlink(name, "next")
    os.rename("next", "now")


def write_tokens(text, directory="now"):
    with open(f"{directory}/tokens", "w", encoding="utf-8") as f:
        f.write(text)


def wait_for_both(regex, cnt=1):
    def has_logged():
        with open(LOG, encoding="utf-8") as f:
            text = f.read()
        return all(len(re.findall(f"topicfs {name}: {regex}", text)) >= cnt
                   for name in ("http", "kafka"))
    wait_until(has_logged, 30, f"both gateways log {regex}")


def logs_in(user, token):
    """Makes new connections, which trust only the second certificate."""
    status = Client(web.port, token, "second/cert.pem").get("topics").status
    error = Connection(kafka.port, ca_file="second/cert.pem").log_in(user, token)
    assert_eq(status == 200, not error, "the gateways agree")
    return not error


os.chmod(CASE_DIR, 0o755)
install("first", "old root\nkept root\n")
with Broker(), Kafka(*OPTIONS) as kafka, Web(*OPTIONS, token="kept", tls="first/cert.pem") as web:
    for name, gid in (("team", 4002), ("other", 4003)):
        make_topic(name)
        os.chown(f"{MNT}/topics/{name}", 0, gid)
        os.chmod(f"{MNT}/topics/{name}", 0o770)
    via = Connection(kafka.port, "root", "kept", "first/cert.pem")
    revoked = Connection(kafka.port, "root", "old", "first/cert.pem")
    assert_eq(200, web.get("topics").status)
    port = web.http.sock.getsockname()
    for gateway in (kafka, web):
        gateway.process.send_signal(signal.SIGHUP)

    install("second", "kept root\nnew 4000:4001,4002\nbare 4003\n")
    wait_for_both("reloaded now/tokens")
    wait_for_both("reloaded now/cert.pem")
    assert_eq([False, True], [logs_in("root", "old"), logs_in("4000", "new")])
    assert_eq(0, via.produce(b"team", batch([b"x"])), "the connection stays open")
    with contextlib.suppress(ssl.SSLEOFError):
        assert_eq(b"", revoked.responses.read(1), "a deleted token closes its connection")
    assert_eq((200, port), (web.get("topics").status, web.http.sock.getsockname()))
    with contextlib.suppress(ssl.SSLCertVerificationError):
        Connection(kafka.port, ca_file="first/cert.pem")
        fail("the first certificate is still in use")

    for user, token, errors in (("4000", "new", [0, 29]), ("4003", "bare", [29, 0])):
        other = Connection(kafka.port, user, token, "second/cert.pem")
        assert_eq(errors, [other.produce(name, batch([b"x"])) for name in (b"team", b"other")])
    assert_eq(201, Client(web.port, "new", "second/cert.pem").post("topics", {"name": "a"}).status)
    assert_eq((4000, 4001), os.stat(MNT + "/topics/a")[4:6])

    shutil.copy("first/key.pem", "now/key.pem")
    write_tokens("newer root\nbad 4294967295\n")
    wait_for_both("--tokens now/tokens: line 2: no such user.*stay in use")
    wait_for_both("--tls-cert and --tls-key .*stay in use")
    assert_eq([False, True], [logs_in("root", "newer"), logs_in("root", "kept")])

    # A request in flight would be closed, so this waits for the reload itself.
    write_tokens("")
    wait_for_both("reloaded now/tokens", 2)
    assert_eq(401, web.get("topics").status, "the last token is revoked")

for user in ("1:", "1:2,", "1:,2", "1,2", "-1", "1:2:3", "99999999999", "1:" + "2," * 64 + "2"):
    write_tokens(f"token {user}\n")
    done = subprocess.run([TOPICFS, "http", "--data", DATA, "--tokens", "now/tokens"],
                          capture_output=True, text=True, timeout=20, check=False)
    assert done.returncode == 1 and "line 1: no such user" in done.stderr, (user, done)
