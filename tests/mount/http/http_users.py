#!/usr/bin/env python3
# flags: follower remote
# A token maps to a system user. The mode bits of topics authorize each request, whichever user sent
# earlier requests on the connection. Without tokens, cross-origin requests and host names other
# than this machine's are rejected.
import pwd
import socket

from logins import set_logins
from t import *
from web import *

if os.geteuid():
    skip("needs root")
USER = "nobody"
uid = pwd.getpwnam(USER).pw_uid
MESSAGES = "topics/t/messages"


def raw(text):
    """Sends a raw request. Returns the status of the response."""
    with socket.create_connection(("127.0.0.1", web.port), 10) as s:
        s.sendall(text.replace("\n", "\r\n").encode())
        return int(s.recv(100).split()[1])


os.chmod(CASE_DIR, 0o755)
# The file as some editors save it.
with open("tokens", "wb") as f:
    f.write(b"\xef\xbb\xbf# who may\r\n\r\nroot-token root\r\n\tuser-token \t " + USER.encode() +
            b"  \r\n")
with Broker(), Web("--tokens", "tokens", token="user-token") as web:
    set_logins("open")
    make_topic("t")
    os.chmod(topic("t"), 0o755)
    append("t/0", b"one\n")
    assert_eq("one", web.get(MESSAGES).json["messages"][0]["value"])
    refused(403, web.post(MESSAGES, {"value": "x"}))
    assert_eq(201, web.ask("POST", MESSAGES, {"value": "x"},
                           {"Authorization": "bearer root-token"}).status)
    refused(403, web.post(MESSAGES, {"value": "x"}))
    os.chmod(topic("t"), 0o700)
    refused(403, web.get(MESSAGES))
    refused(403, web.get(MESSAGES + "?group_id=g"))
    refused(403, web.ask("DELETE", "topics/t"))
    refused(403, web.ask("PATCH", "topics/t", {"config": {"retention.ms": 1}}))
    # Write permission is enough to produce.
    os.chmod(topic("t"), 0o733)
    assert_eq(2, web.post(MESSAGES, {"value": "x"}).json["offset"])
    assert_eq(3, web.post(MESSAGES, {"key": "k", "value": "x"}).json["offset"])
    refused(400, web.post(MESSAGES, {"value": "x", "partition": 5}), "no partition 5")
    refused(403, web.get(MESSAGES))
    refused(403, web.get("topics/t"))
    at = {"Upload-Offset": "0"}
    assert_eq(2, web.ask("PATCH", "topics/t/producers/a", "x\n", at).json["size"])
    assert_eq(2, web.get("topics/t/producers/a").json["size"])
    os.chmod(topic("t"), 0o700)
    refused(403, web.ask("PATCH", "topics/t/producers/a", "x\ny\n", at))
    refused(403, web.get("topics/t/producers/a"))
    os.chmod(topic("t"), 0o777)
    assert_eq(201, web.post(MESSAGES, {"value": "y"}).status)

    # A user owns the topics that it creates, and its errors are attributed to it.
    assert_eq(201, web.post("topics", {"name": "mine"}).status)
    assert_eq(uid, os.stat(topic("mine")).st_uid)
    refused(400, web.ask("PATCH", "topics/mine", {"config": {"retention.m": 1}}), "retention.ms")
    assert errors_lines(f" EINVAL uid={uid} .*topics/mine/config: unknown setting")
    assert_eq(204, web.ask("DELETE", "topics/mine").status)

    for headers in ({}, {"Authorization": "Basic dXNlcg=="}, {"Authorization": "Bearer wrong"},
                    {"Authorization": "Bearer "}, {"Authorization": "Bearer user-toke"}):
        stranger = web.another()
        stranger.token = None
        for path in ("topics", "/metrics", MESSAGES):
            answer = stranger.get(path, **headers)
            refused(401, answer)
            assert_eq("Bearer", answer.headers["WWW-Authenticate"])
        for path in ("/healthz", "/", "openapi.json"):
            assert_eq(200, stranger.get(path, **headers).status)

for text, why in (("a b c\n", "line 1"), ("\n\na nosuchuser\n", "line 3: no such user"),
                  ("a root\na root\n", "line 2: duplicate token"), ("", "no token")):
    with open("bad", "w") as f:
        f.write(text)
    done = subprocess.run([TOPICFS, "http", "--mount", MNT, "--tokens", "bad", "--listen",
                           "127.0.0.1:0"], stderr=subprocess.PIPE, text=True, timeout=10)
    assert_eq(1, done.returncode)
    assert why in done.stderr, done.stderr
done = subprocess.run([TOPICFS, "http", "--mount", MNT, "--listen", "0.0.0.0:0"],
                      stderr=subprocess.PIPE, text=True, timeout=10)
assert_eq(2, done.returncode)
assert "non-loopback address requires --tokens" in done.stderr, done.stderr

with Broker(), Web() as web:
    post = {"value": "x"}
    assert_eq(201, web.post(MESSAGES, post, Origin=f"http://127.0.0.1:{web.port}").status)
    for origin in ("http://example.org", "null", "http://127.0.0.1:1"):
        refused(403, web.post(MESSAGES, post, Origin=origin), "cross-origin")
        refused(403, web.ask("DELETE", "topics/t", headers={"Origin": origin}), "cross-origin")
        refused(403, web.ask("PATCH", "topics/t/producers/b", "x\n", {"Origin": origin}))
    refused(415, web.post(MESSAGES, "value=x",
                          **{"Content-Type": "application/x-www-form-urlencoded"}))
    refused(415, web.post("topics", "{}", **{"Content-Type": "text/plain"}))
    assert_eq(403, raw("GET /api/v1/topics HTTP/1.1\nHost: example.org\n\n"))
    assert_eq(200, raw("GET /api/v1/topics HTTP/1.1\nHost: localhost:80\n\n"))
    assert_eq(200, raw("GET /api/v1/topics HTTP/1.1\nHost: [::1]:80\n\n"))
    assert_eq(415, raw("POST /api/v1/topics HTTP/1.1\nHost: localhost\nContent-Length: 2\n\n{}"))
