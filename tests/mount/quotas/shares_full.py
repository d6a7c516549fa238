#!/usr/bin/env python3
# flags: slow timeout=240
# Without any quota, a user who has reached the limit on HTTP bodies, HTTP members, share sessions,
# schemas or open files does not keep another user from getting them.
import resource
import select

from clients import Kafka
from logins import set_logins
from quotas import *
from share_client import Session, ShareClient
from web import Web

TEXT = {"Content-Type": "text/plain"}
SESSION_LIMIT = 133
FILES_PER_PROCESS = 16384


def check_bodies(web, stack):
    """Each upload holds 64 MiB while it waits for the user's byte rate."""
    set_quotas(f"user={BOB} producer_byte_rate=1")
    body = (b"x" * 999 + b"\n") * 40000
    uploads = [stack.enter_context(contextlib.closing(web.another())).http for _ in range(4)]
    for c in uploads:
        c.request("POST", "/api/v1/topics/large/messages", body[:-1], TEXT | {
            "Authorization": f"Bearer {BOB}", "Content-Length": str(len(body))})
    with contextlib.closing(web.another(str(BOB))) as bob:
        wait_until(lambda: bob.ask("POST", "topics/none/messages", "x", TEXT).status == 503)
        assert_eq(201, web.ask("POST", "topics/t/messages", "a line", TEXT).status)
        assert_eq([], select.select([c.sock for c in uploads], [], [], 0)[0])
        uploads[0].close()
        wait_until(lambda: bob.ask("POST", "topics/none/messages", "x", TEXT).status == 404)
    set_quotas(f"remove user={BOB}")


def check_members(web):
    def join(client, i):
        path = f"topics/empty/messages?group_id=g{i // 64}&client_id=c{i}&timeout=0"
        return client.ask("GET", path, check=False)

    for i in range(65):
        make_group(f"g{i}", "session.timeout.ms=600000")
    with contextlib.closing(web.another(str(BOB))) as bob:
        assert_eq({200}, {join(bob, i).status for i in range(4096)})
        assert b"limit of 4096 group members" in join(bob, 4096).body
    assert_eq(200, join(web, 4096).status)


def check_sessions(kafka):
    def open_session(client, i):
        session = Session(client, "q", f"m{i}", "empty", partitions=())
        session.fetch()
        return session.response["ErrorCode"]

    make_group("q", "mode=queue")
    with (contextlib.closing(ShareClient(kafka.port, str(BOB), str(BOB))) as bob,
          contextlib.closing(ShareClient(kafka.port, str(ANNA), str(ANNA))) as anna):
        assert_eq({0}, {open_session(bob, i) for i in range(4096)})
        assert_eq((SESSION_LIMIT, 0), (open_session(bob, 4096), open_session(anna, 0)))


def register(subject):
    os.mkdir(f"{MNT}/schemas/{subject}")
    with opened(f"{MNT}/schemas/{subject}/1", os.O_WRONLY | os.O_CREAT) as fd:
        os.write(fd, b'{"title":"' + b"x" * (512 * 1024 - 12) + b'"}')


def check_schemas():
    as_user(BOB, lambda: [register(f"b{i}") for i in range(64)])
    assert_errno("ENOSPC", as_user, BOB, register, "b64")
    assert_errors_line(f"uid {BOB} has reached the limit of 33554432 bytes of schemas")
    as_user(ANNA, register, "a")


def check_open_files(stack):
    def hold():
        for _ in range(FILES_PER_PROCESS):
            os.open(topic("t/0"), os.O_RDONLY)
        os.write(done, b"x")
        signal.pause()

    ready, done = os.pipe()
    for _ in range(15):
        stack.enter_context(start_as(BOB, hold))
        assert select.select([ready], [], [], 60)[0], "the files were not opened"
        os.read(ready, 1)
    assert_errno("ENFILE", as_user, BOB, text_of, topic("t/0"))
    assert_eq("a line\n", as_user(ANNA, text_of, topic("t/0")))


prepare_users()
hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (max(hard, FILES_PER_PROCESS + 100),) * 2)
with Broker():
    set_logins("open")
    for name in ("t", "large", "empty"):
        make_topic(name)
    with Web("--tokens", TOKENS, token=str(ANNA)) as gateway, contextlib.ExitStack() as held:
        check_bodies(gateway, held)
        check_members(gateway)
    with Kafka("--tokens", TOKENS) as gateway:
        check_sessions(gateway)
    check_schemas()
    wait_until(lambda: "\ntopicfs_files_open 1\n" in text_of(MNT + "/metrics"))
    with contextlib.ExitStack() as held:
        check_open_files(held)
