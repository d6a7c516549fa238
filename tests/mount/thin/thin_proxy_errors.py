#!/usr/bin/env python3
# flags: waits
# Once a URL has worked, no response or certificate of a proxy ends a thin client, and neither does
# a token that is rotated late. A gateway's own rejection does, however a proxy passes it on.
from proxies import Proxy, read_head, relay, respond, tls_server
from thin import *

PROBLEM = "Content-Type: application/problem+json\r\n"
# The field "outcome" shows that a gateway has sent it.
REJECTION = ('{"type":"about:blank","title":"Unauthorized","status":401,"detail":"invalid token",'
             '"outcome":"not_done"}\n')
FOREIGN = '{"type":"about:blank","status":401,"detail":"no session"}'
leaked = []


def secure(serve, directory="thin"):
    return lambda client: serve(tls_server(client, f"{CASE_DIR}/{directory}/gateway"))


def text_of(path):
    with open(path, "rb") as f:
        return f.read()


def replace(path, text):
    with open(os.open(path + ".new", os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as f:
        f.write(text)
    os.rename(path + ".new", path)


def start(name, *argv, **variables):
    with open(f"{CASE_DIR}/{name}", "wb") as out:
        return subprocess.Popen(argv, stdout=out, stderr=out, env=os.environ | variables)


def wait_for_record():
    record = os.urandom(8).hex().encode()
    append("in/0", record + b"\n")
    for path in CASE_DIR + "/work", CASE_DIR + "/cat", topic("out/0"):
        wait_until(lambda path=path: record in text_of(path), 30, path)


def wait_for_message(message):
    for path in CASE_DIR + "/work", CASE_DIR + "/pipe", mount.log:
        wait_until(lambda path=path: message in text_of(path), 30, f"{message} in {path}")


def check_errors_of_proxy():
    for message, serve in {
        b"a proxy has rejected the request (HTTP 403)": secure(respond("403 Forbidden")),
        b"HTTP 404": secure(respond("404 Not Found")),
        b"HTTP 401: no session": secure(respond("401 Unauthorized", f"{PROBLEM}\r\n{FOREIGN}")),
        b"not trusted": secure(lambda client: leaked.append(read_head(client)), "default"),
    }.items():
        proxy.switch(serve)
        wait_for_message(message)
    assert not any(leaked), leaked
    proxy.switch(forward)
    wait_for_record()


def check_late_rotation():
    replace(TOKENS, f"rotated {os.getuid()}\n")
    wait_for_message(f"seconds for {token_file()} to change".encode())
    replace(token_file(), "rotated\n")
    wait_for_record()


def check_rejections():
    """A token from the environment cannot change, so its rejection is final at once."""
    chunks = "".join(f"{len(x):x}\r\n{x}\r\n" for x in (REJECTION[:99], REJECTION[99:], ""))
    for rest in (f"Content-Length: {len(REJECTION)}\r\n\r\n{REJECTION}", "\r\n" + REJECTION,
                 "Transfer-Encoding: chunked\r\n\r\n" + chunks):
        proxy.switch(forward)
        append("in/0", b"job\n")
        worker = start("work", TOPICFS, "work", "--url", url, "--ca-file", CA_FILE, "q", "in", "--",
                       "cat", TOPICFS_TOKEN="rotated")
        wait_until(lambda: b"job" in text_of(CASE_DIR + "/work"), 30)
        proxy.switch(secure(respond("401 Unauthorized", PROBLEM + rest)))
        assert_eq(1, worker.wait(30))
        assert b"login was rejected (HTTP 401: invalid token)" in text_of(CASE_DIR + "/work")
        # The lease of that worker must not delay the next one.
        os.rmdir(topic("in"))
        make_topic("in")


allow_log("login.*failed")
gateway_options()
run(TOPICFS, "cert", "default", "gateway@127.0.0.1", cwd=CASE_DIR)
with Broker(), Beside("http", "--data", DATA, "--tokens", TOKENS, mount=None) as gateway:
    make_topic("in")
    make_topic("out")
    make_group("q", "mode=queue")
    forward = secure(lambda client: relay(client, gateway.port))
    with Proxy(forward) as proxy:
        url = f"https://127.0.0.1:{proxy.port}"
        with ThinMount("thin", url) as mount:
            clients = [
                start("work", TOPICFS, "work", *client_options(url), "q", "in", "--", "cat"),
                start("pipe", TOPICFS, "pipe", *client_options(url), "p", "in", "out", "--", "cat"),
                start("cat", "cat", mount.path("topics/in/0@0"))]
            wait_for_record()
            check_errors_of_proxy()
            check_late_rotation()
            for process in clients:
                process.terminate()
            assert_eq([0, 0, -signal.SIGTERM], [process.wait(30) for process in clients])
        check_rejections()
