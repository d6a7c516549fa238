#!/usr/bin/env python3
# Without any quota, one user cannot take all connections or descriptors of a gateway or of the
# broker's socket, and neither can clients that never log in.
import resource
import select
import socket

from clients import Kafka
from files_wire import Files
from kafka_wire import Connection
from logins import set_logins
from quotas import *
from web import Web, refused

STRANGERS = 128


def keep(stack, connection):
    return stack.enter_context(contextlib.closing(connection))


def count_tcp(gateway):
    directory, cnt = f"/proc/{gateway.process.pid}/fd", 0
    for name in os.listdir(directory):
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(f"{directory}/{name}").startswith("socket:"):
                cnt += os.getxattr(f"{directory}/{name}", "system.sockprotoname") == b"TCP\0"
    return cnt


def connect_idle(stack, gateway):
    return keep(stack, socket.create_connection(("127.0.0.1", gateway.port), 10))


def flood(stack, gateway):
    """Opens more connections than the gateway has room for. Each closes the oldest."""
    idle, most = [], count_tcp(gateway) + STRANGERS
    for i in range(2 * STRANGERS):
        idle.append(connect_idle(stack, gateway))
        if i >= STRANGERS:
            assert_eq(b"", idle[i - STRANGERS].recv(1))
            wait_until(lambda: count_tcp(gateway) <= most)
    assert_eq([], select.select(idle[STRANGERS:], [], [], 0)[0])
    return idle[STRANGERS:]


def burst(stack, gateway, older):
    """Makes the gateway accept many connections before it can close any of the older ones."""
    pid, cpu = gateway.process.pid, min(os.sched_getaffinity(0))
    os.kill(pid, signal.SIGSTOP)
    for tid in map(int, os.listdir(f"/proc/{pid}/task")):
        os.sched_setaffinity(tid, {cpu})
        if tid != pid:
            os.setpriority(os.PRIO_PROCESS, tid, 10)
            os.sched_setscheduler(tid, os.SCHED_BATCH, os.sched_param(0))
    newer = [connect_idle(stack, gateway) for _ in older]
    os.kill(pid, signal.SIGCONT)
    assert_eq([b""] * len(older), [c.recv(1) for c in older])
    assert_eq([], select.select(newer, [], [], 0)[0])


def check_http():
    with Web("--tokens", TOKENS, "--max-connections", "3") as web, contextlib.ExitStack() as stack:
        bob = [keep(stack, web.another(str(BOB))) for _ in range(4)]
        assert_eq([200] * 3, [c.get("topics").status for c in bob[:3]])
        refused(503, bob[3].get("topics"), "the limit for one user is 3")
        flood(stack, web)
        anna = [keep(stack, web.another(str(ANNA))) for _ in range(3)]
        assert_eq([200] * 6, [c.get("topics").status for c in anna + bob[:3]])
        bob[0].close()
        wait_until(lambda: bob[3].get("topics").status == 200)


def log_in(stack, port, uid):
    """Returns whether the gateway serves another connection of the user."""
    c = keep(stack, Connection(port, str(uid), str(uid)))
    with contextlib.suppress(ConnectionError):
        c.send(3, 1, bytes(4))
        if c.responses.peek(1):
            return True
    return False


def check_kafka():
    with (Kafka("--tokens", TOKENS, "--max-connections", "3") as kafka,
          contextlib.ExitStack() as stack):
        assert_eq([True] * 3 + [False], [log_in(stack, kafka.port, BOB) for _ in range(4)])
        burst(stack, kafka, flood(stack, kafka))
        assert_eq([True] * 3, [log_in(stack, kafka.port, ANNA) for _ in range(3)])
    assert "has too many connections" in text_of(LOG)


def holds_only(web, idle):
    """Returns whether the gateway has accepted these connections, and closed the ended ones."""
    # The other two are the listener and Bob's connection.
    return count_tcp(web) == 2 + len(idle) - len(select.select(idle, [], [], 0)[0])


def check_gateway_descriptors():
    with Web("--tokens", TOKENS) as web, contextlib.ExitStack() as stack:
        resource.prlimit(web.process.pid, resource.RLIMIT_NOFILE, (160, 160))
        bob = keep(stack, web.another(str(BOB)))
        for i in range(160):
            answer = bob.get(f"topics/t/messages?group_id=b{i}&timeout=0")
            if answer.status != 200:
                break
        assert b"the user has too many open files" in answer.body, answer.body
        idle = []
        for _ in range(16):
            idle.append(connect_idle(stack, web))
            # The next connection then gets the descriptor of the one that was closed.
            wait_until(lambda: holds_only(web, idle))
        assert_eq(b"", idle[0].recv(1))
        anna = keep(stack, web.another(str(ANNA)))
        wait_until(lambda: anna.get("topics").status == 200)
        wait_until(lambda: anna.get("topics/t/messages?group_id=a&timeout=0").status == 200)


def check_socket():
    def connect(uid):
        return keep(stack, Files(DATA + "/socket", (uid, uid, [])).socket)

    with contextlib.ExitStack() as stack:
        for _ in range(360):
            connect(BOB)
        assert_errno("EMFILE", connect, BOB)
        for _ in range(10):
            connect(ANNA)


prepare_users()
with Broker(under=("prlimit", "--nofile=512:512")):
    set_logins("open")
    make_topic("t")
    check_socket()
    check_http()
    check_kafka()
    check_gateway_descriptors()
