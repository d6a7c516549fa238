#!/usr/bin/env python3
# flags: slow
# In a cluster without mounts, group files and producer files work through every broker's socket.
# The coordinator checks the supplementary groups of the connection's user, also after a failover.
import json
import os

import files_wire as w
from t import assert_eq, assert_errno, skip, wait_until
from three import Cluster
from web import Web

if os.geteuid():
    skip("only root can act as other users")
TEAM = 2001
MEMBER, OUTSIDER = (1001, 3001, [TEAM]), (1002, 3002, [])


def connect(node, user=None):
    return w.Files(node.data + "/socket", user)


def ask(node, *args, **fields):
    with connect(node) as files:
        return files.ask(*args, **fields)


def has(node, path, mode):
    try:
        return ask(node, w.STAT, path).mode & 0o777 == mode
    except OSError:
        return False


def is_in_sync(node, name):
    lines = ask(node, w.GET, f"topics/{name}/status").data.decode().splitlines()
    return all(len(line.split("isr=")[1].split()[0].split(",")) == 3 for line in lines)


cluster = Cluster()
for node in cluster:
    at = node.argv.index("--mount")
    del node.argv[at:at + 2]
    node.start()
for node in cluster:
    node.wait_ready()
first = cluster[1]
ask(first, w.PUT, "cluster/control", b"logins open\n")
ask(first, w.MKDIR, "topics/t", mode=0o777)
ask(first, w.CHOWN, "topics/t", gid=TEAM)
ask(first, w.CHMOD, "topics/t", mode=0o750)
for node in cluster:
    ask(first, w.MKDIR, f"groups/g{node.number}", mode=0o777)
wait_until(lambda: all(has(n, "topics/t", 0o750) and has(n, "groups/g3", 0o777) for n in cluster))
ask(first, w.PUT, "topics/t/0", b"one\n")

members = {}
for node in cluster:
    stream = f"groups/g{node.number}/topics/t@commit=next-read"
    with connect(node, OUTSIDER) as outsider:
        assert_errno("EACCES", lambda f=outsider, path=stream: f.ask(w.OPEN, path))
    members[node] = connect(node, MEMBER)
    members[node].ask(w.OPEN, stream, flags=os.O_RDONLY | os.O_NONBLOCK)
    members[node].ask(w.WAIT)
    assert_eq(b"one\n", members[node].ask(w.READ, size=100).data)
    assert_errno("EAGAIN", lambda f=members[node]: f.ask(w.READ, size=100))
    members[node].send(w.WAIT)
    state = json.loads(ask(node, w.GET, f"groups/g{node.number}/state").data)
    assert_eq(["wire"], [m["client_id"] for m in state["members"]])

    with Web("--data", node.data, mount=None) as web:
        name = f"p{node.number}"
        assert_eq(201, web.post("topics", {"name": name}).status)
        assert_eq(200, web.ask("PATCH", f"topics/{name}/producers/p", b"x\n", {
            "Upload-Offset": "0", "Content-Type": "text/plain"}).status)
        got = web.get(f"topics/{name}/messages?group_id={name}&client_id=c&timeout=10")
        assert_eq(["x"], [m["value"] for m in got.json["messages"]], f"{got}")

ask(first, w.PUT, "topics/t/0", b"two\n")
for member in members.values():
    member.receive()
    assert_eq(b"two\n", member.ask(w.READ, size=100).data)
    assert_errno("EAGAIN", lambda f=member: f.ask(w.READ, size=100))

wait_until(lambda: is_in_sync(first, "t") and is_in_sync(first, "__consumer_offsets"), 20)
status = ask(first, w.GET, "topics/__consumer_offsets/status").data.decode()
coordinator = cluster[int(status.split("leader=")[1].split()[0])]
members.pop(coordinator).close()
coordinator.stop()
ask(next(iter(members)), w.PUT, "topics/t/0", b"three\n")
for node, member in members.items():
    def read_more(f=member):
        f.ask(w.WAIT)
        try:
            return f.ask(w.READ, size=100).data.endswith(b"three\n")
        except BlockingIOError:
            return False
    wait_until(read_more, 20)
for node, member in members.items():
    member.close()
    node.stop()
