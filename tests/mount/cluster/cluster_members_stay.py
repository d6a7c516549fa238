#!/usr/bin/env python3
# flags: slow timeout=180
# Streams, `join` files and HTTP clients keep their member IDs, partitions and positions while each
# node is reloaded and crashes. A member that is really gone is replaced.
from three import *
from web import Web

PARTITIONS = 4


class Stream:
    """Like a shell, it reads ahead, uses one line and seeks back."""

    def __init__(self, node, name):
        self.fd = os.open(node.path("groups/" + name), os.O_RDONLY)
        self.pos = 0

    def line(self):
        line = os.pread(self.fd, 4096, self.pos).split(b"\n")[0]
        self.pos += len(line) + 1
        return json.loads(line)["value"] if line.startswith(b"{") else line.decode()


def state(name):
    return json.loads(client.read(f"groups/{name}/state"))


def membership():
    return {name: (s["generation"], [(m["member_id"], m["assignment"]) for m in s["members"]])
            for name in groups for s in [state(name)]}


def crash(node):
    pid = node.pid
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: has_ended(pid))
    node.read("cluster/controller")


def join(node):
    fd = os.open(node.path("groups/joined/join"), os.O_RDWR)
    os.write(fd, b"topics=t\n")
    return fd


def fetch(name):
    answer = webs[name].poll(f"topics/one/messages?group_id={name}&max_messages=1&timeout=20000")
    assert_eq(200, answer.status, repr(answer))
    return answer.json["messages"][0]["value"]


def check(turn):
    for stream in streams:
        assert_eq(str(turn), stream.line())
    for fd in torn:
        assert_eq(b"%04d" % turn, os.read(fd, 4), "the next part of a long record")
    for name in webs:
        assert_eq(str(turn), fetch(name), name)
    for node, (fd, line) in joined.items():
        os.set_blocking(fd, False)
        assert_errno("EAGAIN", os.read, fd, 4096)
        node.append("groups/joined/commit", b"member=%s generation=%d t %d %d" % (
            line["member"].encode(), line["generation"], line["assignment"][0]["partitions"][0],
            turn))


allow_log("the broker (was killed|exited)|signal 9")
with Cluster() as cluster, \
        Mount("m", [node.port for node in cluster]) as client, contextlib.ExitStack() as gateways:
    nodes = (*cluster, client)
    webs = {f"socket{n.number}": gateways.enter_context(Web("--data", n.data, mount=None))
            for n in cluster} | {"mounted": gateways.enter_context(Web(mount=cluster[1].mnt))}
    groups = ("auto", "manual", "torn", "joined", *webs)
    for name in ("topics/t", "topics/long", "topics/one", *("groups/" + g for g in groups)):
        os.mkdir(client.path(name))
    for name in os.listdir(client.path("groups")):
        client.append(f"groups/{name}/config", b"commit=next-read\n")
    client.append("groups/manual/config", b"commit=manual\n")
    lines = b"".join(b"%d\n" % i for i in range(20))
    client.append("topics/one/0", lines)
    for name, text in (("t", lines), ("long", b"".join(b"%04d" % i for i in range(20)) + b"\n")):
        client.append(f"topics/{name}/config", b"num.partitions=%d\n" % PARTITIONS)
        for partition in range(PARTITIONS):
            client.append(f"topics/{name}/{partition}", text)
    cluster.converge("t", "long", "one")
    streams = [Stream(n, name) for name in ("auto/topics/t", "manual/topics/t.json") for n in nodes]
    torn = [os.open(n.path("groups/torn/topics/long"), os.O_RDONLY) for n in nodes]
    joined = {n: join(n) for n in nodes}
    joined = {n: (fd, json.loads(os.read(fd, 4096))) for n, fd in joined.items()}
    check(0)
    before = membership()
    events = [(restart, node) for restart in (Node.reload, crash) for node in nodes]
    for turn, (restart, node) in enumerate(events, 1):
        restart(node)
        for name in ("__consumer_offsets", "t", "long", "one"):
            cluster.wait_in_sync(name)
        check(turn)
        assert_eq(before, membership(), f"after {restart.__name__} of {node.mnt}")
    gateways.close()

    # A closed file, a mount that stops and one that dies do not wait for session.timeout.ms.
    client.append("groups/auto/config", b"session.timeout.ms=3600000\n")
    for left, end in ((3, lambda: os.close(streams[0].fd)), (2, cluster[2].restart),
                      (1, cluster[3].kill)):
        end()
        wait_until(lambda n=left: len(state("auto")["members"]) == n, 30, f"{left} members remain")
        if left > 1:
            cluster.wait_in_sync("__consumer_offsets")
    os.close(streams[3].fd)
    heir = Stream(client, "auto/topics/t")
    assert_eq(str(len(events)), heir.line(), "the first record that was not committed")
