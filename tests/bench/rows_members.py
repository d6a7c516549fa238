"""Benchmarks of a cluster whose consumer groups each have a live Kafka member. Half of the groups
use the classic protocol. The reference is the same cluster with few groups."""
import collections
import os
import re
import select
import socket
import statistics
import struct
import time
import uuid

from rows_cluster import NODES, Cluster
from rows_partitions import timed
from sides import Failed

GROUPS, FEW, CONNECTIONS, LIMIT_S = 10000, 100, 32, 120
OFFSETS = "__consumer_offsets"
COMMIT, JOIN, HEARTBEAT, SYNC, CONSUMER_HEARTBEAT = 8, 11, 12, 14, 68
# REQUEST_TIMED_OUT, COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR
RETRIABLE = (7, 14, 15, 16)
BACKOFF_S, ROUNDS = 0.02, 10


def coordinated(node):
    with open(node.dir + "/metrics", encoding="utf-8") as metrics:
        return int(re.search(r"^topicfs_groups_coordinated (\d+)", metrics.read(), re.MULTILINE)[1])


def ints(*values):
    return struct.pack(">%di" % len(values), *values)


def string(text):
    return struct.pack(">h", len(text)) + text


def compact(text):
    return bytes([len(text) + 1]) + text


def sized(data):
    return ints(len(data)) + data


def ask(key, version, body, error_pos=0):
    """Yields a request until it succeeds, and None before each retry. Returns the response after
    its error code."""
    while True:
        response = yield sized(struct.pack(">hhih", key, version, 0, 0) + body)
        (error,) = struct.unpack_from(">h", response, error_pos)
        if not error:
            return response[error_pos + 2:]
        if error not in RETRIABLE:
            raise Failed("request %d of a member failed with error %d" % (key, error))
        yield None


class Classic:
    def __init__(self, group):
        self.group, self.who = string(group), b""

    def join(self):
        topics = b"\0\0" + ints(1) + string(b"in")
        joined = yield from ask(JOIN, 0, self.group + ints(300000) + string(b"") +
                                string(b"consumer") + ints(1) + string(b"range") +
                                sized(topics + ints(-1)))
        rest = joined[4 + len(string(b"range")):]
        leader = rest[:2 + int.from_bytes(rest[:2], "big")]
        self.who = self.group + joined[:4] + leader
        yield from ask(SYNC, 0, self.who + ints(1) + leader + sized(topics + ints(1, 0, -1)))
        yield from ask(COMMIT, 2, self.who + ints(-1, -1, 1) + string(b"in") +
                       struct.pack(">iiqh", 1, 0, 1, 0), -2)

    def beat(self):
        return ask(HEARTBEAT, 0, self.who)


class Consumer:
    def __init__(self, group):
        self.who, self.epoch = compact(group) + compact(uuid.uuid4().hex.encode()), 0

    def send(self, timeout_ms=-1, topics=b"\0", owned=b"\0"):
        """Returns the member epoch and the encoded assignment, if there is one."""
        rest = yield from ask(CONSUMER_HEARTBEAT, 1, b"\0" + self.who + ints(self.epoch) + b"\0\0" +
                              ints(timeout_ms) + topics + b"\0\0" + owned + b"\0", 5)
        for _ in "error message", "member ID":
            rest = rest[max(rest[0], 1):]
        return int.from_bytes(rest[:4], "big"), rest[9:-2]

    def join(self):
        self.epoch, assigned = yield from self.send(300000, b"\2" + compact(b"in"), b"\1")
        while len(assigned) <= 1:
            self.epoch, assigned = yield from self.send()
        self.epoch, _ = yield from self.send(owned=assigned)
        yield from ask(COMMIT, 9, b"\0" + self.who[:self.who[0]] + ints(self.epoch) +
                       self.who[self.who[0]:] + b"\0\2" + compact(b"in") +
                       struct.pack(">biqi", 2, 0, 1, -1) + b"\1\0\0\0", -5)

    def beat(self):
        epoch, _ = yield from self.send()
        if epoch != self.epoch:
            raise Failed("a group has rebalanced")


def drive(scripts):
    """Runs each port's list of generators like ask(), one at a time on each connection."""
    def work(port):
        while scripts[port]:
            yield from scripts[port].pop()

    def resume(s, response=None):
        request = b""
        try:
            request = workers[s].send(response)
        except StopIteration:
            del workers[s]
            s.close()
        if request is None:
            paused.append((time.monotonic() + BACKOFF_S, s))
        elif request:
            s.sendall(request)

    workers = {socket.create_connection(("127.0.0.1", port)): work(port)
               for port in scripts for _ in range(CONNECTIONS)}
    paused, deadline = collections.deque((0, s) for s in workers), time.monotonic() + LIMIT_S
    while workers:
        if time.monotonic() > deadline:
            raise Failed("members get no response")
        while paused and paused[0][0] <= time.monotonic():
            resume(paused.popleft()[1])
        for s in select.select(list(workers), [], [], 0.002)[0]:
            size = int.from_bytes(s.recv(4, socket.MSG_WAITALL), "big")
            if not size:
                raise Failed("a gateway has closed a connection")
            resume(s, s.recv(size, socket.MSG_WAITALL)[4:])


class Fleet:
    def __init__(self, bench):
        sockets = {n: socket.create_server(("127.0.0.1", 0)) for n in NODES}
        self.ports = {n: s.getsockname()[1] for n, s in sockets.items()}
        self.cluster = Cluster(bench, "members",
                               options=lambda n: ["--kafka", "127.0.0.1:%d" % self.ports[n]])
        for s in sockets.values():
            s.close()
        self.nodes, self.members = self.cluster.nodes, []

    def run(self, action, first=0, without=None):
        """As a real client does, a member stays with its gateway while that runs."""
        scripts, others = collections.defaultdict(list), [n for n in NODES if n != without]
        for i, member in enumerate(self.members[first:], first):
            node = NODES[i % len(NODES)]
            port = self.ports[node if node != without else others[i % len(others)]]
            scripts[port].append(action(member))
        drive(scripts)

    def beat(self, without=None):
        self.run(lambda member: member.beat(), without=without)

    def wait(self, condition, what):
        deadline = time.monotonic() + LIMIT_S
        while not condition():
            if time.monotonic() > deadline:
                raise Failed("timed out until " + what)
            time.sleep(0.5)

    def start(self):
        def has_gateways():
            with open(self.nodes[1].dir + "/cluster/brokers", encoding="utf-8") as brokers:
                return brokers.read().count(" kafka=") == len(NODES)

        self.cluster.start()
        self.wait(has_gateways, "the gateways run")

    def settle(self):
        def is_balanced():
            self.beat()
            return all(p["replicas"].split(",")[0] == p["leader"]
                       for p in self.cluster.status(self.nodes[1], OFFSETS)) and all(
                           coordinated(node) for node in self.nodes.values())

        self.wait(is_balanced, "the coordinators are spread")
        self.cluster.wait_in_sync(OFFSETS)

    def populate(self, cnt):
        os.mkdir(self.nodes[1].dir + "/topics/in")
        with open(self.nodes[1].dir + "/topics/in/0", "ab", buffering=0) as out:
            out.write(b"x\n")
        self.cluster.wait_in_sync("in")
        for first in range(0, cnt, 2000):
            self.members += [(Classic, Consumer)[i % 2](b"group-%d" % i)
                             for i in range(first, min(cnt, first + 2000))]
            self.run(lambda member: member.join(), first)
            self.beat()

    def written(self):
        """Returns the records of the groups, and the bytes that all processes have written."""
        total = 0
        for pid in (pid for node in self.nodes.values() for pid in node.pids()):
            with open("/proc/%d/io" % pid, encoding="utf-8") as io:
                total += int(dict(line.split() for line in io)["write_bytes:"])
        return sum(int(p["end"]) for p in self.cluster.status(self.nodes[1], OFFSETS)), total

    def heartbeats(self):
        """The brokers still write checkpoints and logs, so the bytes are those of the
        quietest round."""
        times, seen = [], [self.written()]
        for _ in range(ROUNDS):
            times.append(timed(self.beat))
            seen.append(self.written())
        self.beat(without=NODES[0])  # A change of gateways must append nothing either.
        return {"round": statistics.median(times), "appended": self.written()[0] - seen[0][0],
                "written": min(b[1] - a[1] for a, b in zip(seen, seen[1:])) / len(self.members)}

    def elected(self, victim):
        """Returns the time at which all of the victim's partitions have a new leader."""
        other, deadline = self.nodes[victim % len(NODES) + 1], time.monotonic() + LIMIT_S
        while time.monotonic() < deadline:
            with open(other.dir + "/cluster/partitions", encoding="utf-8") as partitions:
                if not {"leader=0", "leader=%d" % victim} & set(partitions.read().split()):
                    return time.monotonic_ns()
            time.sleep(0.01)
        raise Failed("no election")

    def fail_over(self, how):
        """Measures from the signal until every member has had a successful heartbeat. The round of
        heartbeats starts after the election, so that the victim answers none of them."""
        victim = max(NODES, key=lambda n: coordinated(self.nodes[n]))
        moved, process = coordinated(self.nodes[victim]), self.nodes[victim].proc
        began = time.monotonic_ns()
        (process.kill if how == "kill" else process.terminate)()
        elected = self.elected(victim)
        self.beat(without=victim)
        ended = time.monotonic_ns()
        process.wait(LIMIT_S)
        return {how: ended - began, how + "-election": elected - began,
                "moved": 100 * moved / len(self.members)}


def rows(bench, Row, Metric):
    def arm(how, cnt):
        def run():
            fleet = Fleet(bench)
            try:
                fleet.start()
                fleet.populate(cnt)
                fleet.settle()
                return (fleet.heartbeats() if how == "stop" else {}) | fleet.fail_over(how)
            except OSError as why:
                raise Failed(str(why)) from why
            finally:
                fleet.cluster.close()
        return run

    def row(how, *more):
        return Row("members-" + how, "scale",
                   {"topicfs": arm(how, GROUPS), "100 groups": arm(how, FEW)}, [
            Metric("10,000 live Kafka groups: failover after a " + how, how, "ns",
                   under="100 groups", limit=2e9 if how == "kill" else None),
            Metric("  of that, detection and election", how + "-election", "ns",
                   under="100 groups"),
            Metric("  percent of the groups that move", "moved", ""), *more], rounds=1)

    return [row("stop", Metric("  one heartbeat of each, without a failover", "round", "ns"),
                Metric("  records that these heartbeats append", "appended", ""),
                Metric("  bytes that the brokers write per heartbeat", "written", "")),
            row("kill")]
