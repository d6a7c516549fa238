#!/usr/bin/env python3
# file, top, health, work and pipe use a gateway without privileges, and act as their login. They
# take the URL from the environment only if they find no broker.
import socket

from logins import set_logins
from thin import *

BINARY = shutil.copy(TOPICFS, CASE_DIR) if os.geteuid() == 0 else skip("only root can change users")
NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", BINARY)


def topicfs(*argv, **options):
    return run(*NOBODY, *argv, cwd="/", **options)


def check_file():
    for name in "topics/in", "topics/out", "topics/big", "groups/q":
        topicfs("file", "mkdir", name)
    topicfs("file", "chmod", "700", "topics/in")
    assert_eq((1001, 0o40700), (os.stat(topic("in")).st_uid, os.stat(topic("in")).st_mode))
    topicfs("file", "write", "topics/in/0", stdin=b"a\nno newline")
    assert_eq(b"a\nno newline\n", read("in/0"))
    topicfs("file", *client_options(gateway.url, 1002), "cat", "topics/in/0", status=1)
    most = (b"x" * 1023 + b"\n") * 1019 + b"y" * 1024
    topicfs("file", "write", "topics/big/0", stdin=most)
    assert_eq(most + b"\n", topicfs("file", "cat", "topics/big/0"))
    topicfs("file", "write", "topics/big/0.json", stdin=b'{"value":', status=1)
    topicfs("file", "rmdir", "topics/big")
    assert_eq(sorted(os.listdir(topic(""))), topicfs("file", "ls", "topics").decode().split())
    assert not os.path.exists(topic("big"))


def check_work_and_pipe():
    topicfs("file", "write", "groups/q/config", stdin=b"mode=queue")
    assert_eq(b"a.no newline.", topicfs("work", "--once", "q", "in", "--", "sh", "-c",
                                        'cat; printf ".$TOPICFS_TOKEN"'))
    assert_eq(b"", topicfs("work", "--once", "q", "in", "--", "cat"))
    for _ in range(2):
        topicfs("pipe", "--once", "p", "in", "out", "--", "sh", "-c",
                'tr a-z A-Z; printf "end$TOPICFS_TOKEN"')
        assert_eq(b"A\nNO NEWLINE\nend\n", read("out/0"))


def check_top_and_health():
    assert re.search(rb"^out ", topicfs("top", "--count=1", "--url", gateway.url), re.M)
    topicfs("top", "--count=1", "--url", DEAD, status=1)
    assert b"Connection refused" in topicfs("health", "--url", DEAD, status=2)
    with socket.create_server(("127.0.0.1", 0)) as hung:
        urls = f"https://127.0.0.1:{hung.getsockname()[1]},{gateway.url}"
        _, text = topicfs("health", "--print-ok", "--url", urls, status=None)
        assert text and b"unreachable" not in text, text
        _, text = topicfs("health", "--print-ok", status=None,
                          env={"TOPICFS_URL": urls.replace(",", " ")})
        assert text and b"unreachable" not in text, text
    # A healthy mount on this machine must not hide that the named cluster is down.
    assert b"broker-unreachable" in topicfs("health", status=2, env={"TOPICFS_URL": DEAD})


def check_choice_of_broker():
    assert_eq(b"p\nq\n", run(TOPICFS, "file", DATA, "ls", "groups", env={"TOPICFS_URL": DEAD}))
    topicfs("file", "ls", "topics", env={"TOPICFS_URL": ""}, status=2)
    topicfs("work", "--mount", MNT, "--url", DEAD, "q", "in", "--", "cat", status=2)
    topicfs("work", "--mount", MNT, "--user", "anna", "q", "in", "--", "cat", status=2)
    topicfs("mount", "--url", DEAD, "--mount", CASE_DIR + "/m", "--name", "m", status=2)
    assert_eq(b"own\n", run(TOPICFS, "sandbox", "--no-mount", "--", "sh", "-c",
                            '"$0" file mkdir topics/own && "$0" file ls topics', TOPICFS,
                            cwd="/", env={"TMPDIR": CASE_DIR, "TOPICFS_USER": "anna"}))


DEAD = "https://" + reserved_address()
with Broker(), Gateway() as gateway, open(token_file(1001), encoding="utf-8") as token:
    set_logins("open")
    os.environ.update(TOPICFS_URL=f"https://localhost:{gateway.port}", TOPICFS_CA_FILE=CA_FILE,
                      TOPICFS_TOKEN=token.read())
    check_file()
    check_work_and_pipe()
    check_top_and_health()
    check_choice_of_broker()
