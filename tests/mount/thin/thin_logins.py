#!/usr/bin/env python3
# flags: slow waits
# A command logs in with each kind of credential, follows a rotated token, and sends its secret only
# to a gateway that it has verified. Each mistake has an error message that names the cause.
import http.server
import threading

from logins import write_users
from oidc import Provider
from thin import *

CAT = ("cat", "topics/t/0")


def save(name, text):
    with open(f"{CASE_DIR}/new", "w", encoding="utf-8", newline="") as f:
        f.write(text)
    os.rename(f.name, f"{CASE_DIR}/{name}")
    return f"{CASE_DIR}/{name}"


def accepted(*options, stdin=b"", **variables):
    assert_eq(b"one\n", run(TOPICFS, "file", *options, *CAT, env=variables, stdin=stdin,
                            cwd=CASE_DIR))


def rejected(regex, *options, status=1, under=(), **variables):
    done = subprocess.run([*under, TOPICFS, "file", *options, *CAT], capture_output=True, text=True,
                          env=os.environ | variables, cwd=CASE_DIR, timeout=30, check=False)
    assert done.returncode == status and re.search(regex, done.stderr), done
    assert "hunter2" not in done.stderr, done


def check_logins():
    accepted(TOPICFS_TOKEN=TOKEN)
    accepted(TOPICFS_TOKEN_FILE=save("windows", f"\ufeff\r\n{TOKEN} \r\n\r\n"))
    accepted("--token-file", "/dev/stdin", stdin=TOKEN.encode(), TOPICFS_USER="other")
    accepted(TOPICFS_USER="anna", TOPICFS_PASSWORD="two words ")
    accepted("--user", "anna", "--password-file", save("password", "two words \r\n"),
             TOPICFS_TOKEN="other")
    accepted("--cert-file", "clients/anna.pem", "--key-file", "clients/anna.key")
    rejected("uid 1002 has no", "--token-file", token_file(1002))
    rejected("a login is required")
    rejected(r"login was rejected \(HTTP 401: \w", TOPICFS_TOKEN="hunter2")
    rejected("login was rejected", TOPICFS_USER="anna", TOPICFS_PASSWORD="hunter2")
    rejected("was rejected", "--cert-file", "thin/gateway.pem", "--key-file", "thin/gateway.key")
    rejected("check --key-file", "--cert-file", "clients/anna.pem")
    rejected("requires --password-file", "--user", "anna")
    rejected("cannot contain ':'", "--user", "anna:hunter2")
    rejected("both a token and a user", TOPICFS_USER="anna", TOPICFS_TOKEN="hunter2")
    rejected("is empty", "--token-file", save("empty", "\n"))
    rejected("cannot read missing", "--token-file", "missing")
    rejected("one line", "--token-file", save("two", "hunter2\nmore\n"))
    rejected("is longer than", TOPICFS_TOKEN="x" * 20000)
    for option in "--token", "--password":
        rejected("other users can see", option, "hunter2", status=2)


def check_urls():
    accepted("--url", f"https://{reserved_address()}, {gateway.url}/")
    rejected("not trusted", "--ca-file", "clients/ca.pem")
    rejected("not trusted", TOPICFS_CA_FILE="")
    rejected("another host name", "--url", f"https://localhost:{gateway.port}")
    rejected("Connection refused; .*Connection refused", "--url",
             f"https://{reserved_address()},https://{reserved_address()}")
    rejected("cannot contain a login", "--url", f"https://anna:hunter2@{gateway.address}")
    for url in gateway.address, "https://", "https://[::1", "https://127.0.0.1:65536":
        rejected("expected a URL", "--url", url)
    # The address belongs to a network namespace that has nothing else.
    rejected("only for loopback", "--url", "http://192.0.2.1:8080", under=(
        "unshare", "--net", "sh", "-c", 'ip address add 192.0.2.1 dev lo && exec "$@"', "sh"))


class Stranger(http.server.BaseHTTPRequestHandler):
    """Responds with the status that is the URL's prefix."""

    def do_GET(self):
        self.send_response_only(int(self.path.split("/")[1]))
        self.send_header("Location", gateway.url + "/api/v1/files")
        self.send_header("Sec-WebSocket-Protocol", self.headers["Sec-WebSocket-Protocol"])
        self.end_headers()


def check_other_servers():
    server = http.server.HTTPServer(("127.0.0.1", 0), Stranger)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}"
    for status, regex in {101: "WebSocket is not", 302: "redirects are not followed",
                          404: "check the URL", 503: "is unavailable"}.items():
        rejected(regex, "--url", f"{url}/{status}")
    accepted("--url", f"{url}/503,{url}/404,{gateway.url}")


def check_rotation():
    """`file cat` never reconnects, so it shows whether a connection outlives its first token."""
    token, readers = provider.token("anna", 10), []
    for name in "rotated", "expired":
        readers.append(subprocess.Popen(
            [TOPICFS, "file", "--token-file", save(name, token), "cat", "topics/t/0@0"],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        assert_eq(b"one\n", readers[-1].stdout.readline())
    save("rotated", provider.token("anna"))
    assert_eq(1, readers[1].wait(30), "exit status after the expiry")
    message = readers[1].stderr.read()
    assert re.search(b"output is incomplete: .*login was rejected", message), message
    append("t/0", b"two\n")
    assert_eq(b"two\n", readers[0].stdout.readline())
    readers[0].terminate()
    readers[0].wait()


if os.geteuid():
    skip("only root can create a network namespace")
allow_log("login.*failed")
TOKEN, provider = os.urandom(16).hex(), Provider()
gateway_options(hosts="127.0.0.1")
run(TOPICFS, "cert", "clients", "anna@localhost", cwd=CASE_DIR)
with Broker():
    write_users(f'anna uid=1003 password="two words " token.ci={TOKEN}')
    make_topic("t")
    append("t/0", b"one\n")
    os.chown(topic("t"), 1003, 1003)
    os.chmod(topic("t"), 0o700)
    with Gateway(*provider.options(), "--client-ca", "clients/ca.pem") as gateway:
        os.environ.update(TOPICFS_URL=gateway.url, TOPICFS_CA_FILE=CA_FILE)
        wait_until(lambda: not run(TOPICFS, "file", *CAT, status=None,
                                   env={"TOPICFS_TOKEN": provider.token("anna")})[0])
        check_logins()
        os.environ["TOPICFS_TOKEN"] = TOKEN
        check_urls()
        check_other_servers()
        check_rotation()
