"""Benchmarks of a three-broker cluster with replicated topics, compared with a single broker."""
import os
import select
import shutil
import socket
import subprocess
import time

from sides import MOUNTS, TOUCH_LIMIT_S, Changes, Failed, Mount, Topicfs, call, touch

NODES = (1, 2, 3)
KILLS = 30
COMMITS = 10000  # enough samples for a p99
COMMITS_LIMIT_S = 600  # each transaction waits for three syncs
MEMBER_KILLS = 6  # each broker twice, which includes the leader and the coordinator
COPY_LIMIT_S = 60


class Cluster:
    """Brokers that start when the first benchmark needs them, and keep running."""

    def __init__(self, bench, name, numbers=NODES, options=lambda _: []):
        sockets = [socket.create_server(("127.0.0.1", 0)) for _ in numbers]
        address = {n: "127.0.0.1:%d" % s.getsockname()[1] for n, s in zip(numbers, sockets)}
        for s in sockets:
            s.close()
        everybody = ",".join("%d@%s" % entry for entry in address.items())
        self.data_dirs = [bench.sub("%s%d-data" % (name, n)) for n in numbers]
        self.nodes = {n: Mount(
            bench.broker_argv("%s%d" % (name, n), "%s%d-data" % (name, n)) +
            ["--node", str(n), "--listen", address[n], "--cluster", everybody, *options(n)],
            bench.sub("%s%d" % (name, n)), bench.sub("%s%d.log" % (name, n))) for n in numbers}
        MOUNTS.extend(self.nodes.values())

    def start(self):
        """Starts the brokers that are not running, together, because they wait for each other."""
        down = [node for node in self.nodes.values() if not node.alive()]
        for data in self.data_dirs:
            os.makedirs(data, exist_ok=True)
        for node in down:
            node.spawn()
        for node in down:
            node.wait_ready()

    def close(self):
        for node in self.nodes.values():
            node.stop()
            MOUNTS.remove(node)
        for data in self.data_dirs:
            shutil.rmtree(data, ignore_errors=True)

    def status(self, node, topic):
        """Returns the status of each partition."""
        code, out, err = call(["cat", os.path.join(node.dir, "topics", topic, "status")],
                              TOUCH_LIMIT_S)
        if code != 0:
            raise Failed(err.strip())
        return [dict(word.split("=", 1) for word in line.split()) for line in out.splitlines()]

    def wait_in_sync(self, topic):
        """Waits until every mount reports all replicas in sync. Returns the leader's node ID."""
        limit = time.monotonic() + TOUCH_LIMIT_S
        pids = [node.proc.pid for node in self.nodes.values()]
        with Changes() as changes:
            while True:
                found = [part for node in self.nodes.values()
                         for part in self.status(node, topic)]
                if all(len(part["isr"].split(",")) == len(NODES) for part in found):
                    return int(found[0]["leader"])
                if time.monotonic() > limit:
                    raise Failed("not all replicas are in sync: %s" % found[0])
                changes.wait(pids, 0.01)


class Copied(Topicfs):
    """Topics with a replica on each broker, used through the leader's or a follower's mount."""

    def __init__(self, bench, name, cluster, leads):
        self.cluster, self.leads = cluster, leads
        super().__init__(bench, name, cluster.nodes[NODES[0]])
        self.data_dirs = cluster.data_dirs
        self.leader = None  # of the newest topic

    def check(self):
        if self.absent:
            raise Failed(self.absent)
        self.cluster.start()

    def fresh(self, files=1):
        topic = "bench-%s-%sx" % (self.name, self.next_name())
        touch(["mkdir", os.path.join(self.mount.dir, "topics", topic)])
        number = self.cluster.wait_in_sync(topic)
        self.leader = self.cluster.nodes[number]
        self.mount = self.leader if self.leads else self.cluster.nodes[number % len(NODES) + 1]
        return os.path.join(self.mount.dir, "topics", topic, "{}")


def sides(bench):
    cluster = Cluster(bench, "node")
    return {"leader": Copied(bench, "leader", cluster, True),
            "follower": Copied(bench, "follower", cluster, False)}


def idle(bench):
    """Measures the largest resident memory of three brokers started on empty directories."""
    def run():
        cluster = Cluster(bench, "idle")
        try:
            cluster.start()
            return {"rss": max(node.rss_kib() for node in cluster.nodes.values())}
        finally:
            cluster.close()
    return run


def kills(bench):
    """Kills the leader while four writers use a follower's mount. The result is the longest time
    that a writer waits for an append."""
    def run():
        side, pauses = bench.sides["follower"], []
        for _ in range(KILLS):
            side.check()
            pattern = side.fresh()
            result = bench.client("append", "--path", pattern, "--warm", "--writers", 4, "--count",
                                  4000, "--kill", side.leader.proc.pid)
            side.leader.proc.wait()
            pauses.append(result["max_ns"])
            side.check()
            side.cluster.wait_in_sync(os.path.basename(os.path.dirname(pattern)))
            side.drop(pattern)
        return {"hist": [[ns, 1] for ns in pauses], "max_ns": max(pauses)}
    return run


class Return:
    """Measures how long a killed follower takes, from startup until it is in sync, to fetch the
    records that it missed. The baseline is cp of the same files."""

    def __init__(self, bench):
        self.bench = bench

    def away(self, measure):
        bench, side = self.bench, self.bench.sides["leader"]
        side.check()
        pattern = side.fresh()
        topic = os.path.basename(os.path.dirname(pattern))
        leader = next(n for n, node in side.cluster.nodes.items() if node is side.leader)
        away = side.cluster.nodes[leader % len(NODES) + 1]
        away.proc.kill()
        away.proc.wait()
        bench.client("append", "--path", pattern, "--size", 64 << 10, "--bytes", bench.away_len)
        # All brokers share one disk here, so the others must not be writing back.
        call(["sync", "--file-system", bench.dir], COPY_LIMIT_S)
        try:
            began = time.monotonic()
            measure(side.cluster, leader, topic)
            return {"bytes": bench.away_len, "seconds": time.monotonic() - began}
        finally:
            side.check()
            side.cluster.wait_in_sync(topic)
            side.drop(pattern)

    def catch_up(self):
        def measure(cluster, leader, topic):
            limit = time.monotonic() + COPY_LIMIT_S
            cluster.start()
            # Polling every mount would take a core away from the brokers.
            with Changes() as changes:
                while (cluster.status(cluster.nodes[leader], topic)[0]["isr"].count(",") < 2 and
                       time.monotonic() < limit):
                    changes.wait([cluster.nodes[leader].proc.pid], 0.05)
            cluster.wait_in_sync(topic)
        return self.away(measure)

    def copy(self, syncs=False):
        def measure(cluster, leader, topic):
            files = os.path.join(cluster.data_dirs[leader - 1], topic + "-0")
            call(["cp", "-r", files, self.bench.sub("copy")], COPY_LIMIT_S)
            if syncs:
                call(["sync", "--file-system", self.bench.dir], COPY_LIMIT_S)
        try:
            return self.away(measure)
        finally:
            shutil.rmtree(self.bench.sub("copy"), ignore_errors=True)


def commit(bench):
    """Measures one-line transactions on the mount of the partition's leader."""
    def run():
        side = bench.sides["leader"]
        side.check()
        pattern = side.fresh()
        top = os.path.join(side.mount.dir, "transactions", "bench")
        if not os.path.isdir(top):
            touch(["mkdir", top])
        try:
            return bench.client("append", "--path", pattern.replace(side.mount.dir, top),
                                "--control", os.path.join(top, "control"), "--commits", "--count",
                                COMMITS, limit_s=COMMITS_LIMIT_S)
        finally:
            side.drop(pattern)
    return run


def group_wake(bench):
    """Measures the latency from an append on one mount to a group member on another mount."""
    def run():
        side = bench.sides["follower"]
        side.check()
        pattern = side.fresh()
        topic = os.path.basename(os.path.dirname(pattern))
        other = next(node for node in side.cluster.nodes.values()
                     if node not in (side.mount, side.leader))
        group = os.path.join(other.dir, "groups", topic)
        touch(["mkdir", group])
        try:
            return bench.client("wake", "--path", pattern.replace("{}", "0"), "--read-path",
                                os.path.join(group, "topics", topic), "--seconds",
                                bench.seconds * 2)
        finally:
            touch(["rmdir", group])
            side.drop(pattern)
    return run


def append(mount, topic, part, line):
    with open(os.path.join(mount, "topics", topic, str(part)), "a") as out:
        out.write(line + "\n")


class Members:
    """Two group members on the mounts of two brokers. They share the partitions of a topic."""

    def __init__(self, topic, mounts):
        self.topic = topic
        self.procs = [subprocess.Popen(["cat", os.path.join(m, "groups", topic, "topics", topic)],
                                       stdout=subprocess.PIPE) for m in mounts]

    def wait_for(self, wanted):
        """Waits until a member prints the wanted record. Returns that member's index."""
        limit = time.monotonic() + TOUCH_LIMIT_S
        pipes = {proc.stdout: who for who, proc in enumerate(self.procs)}
        while time.monotonic() < limit:
            for pipe in select.select(list(pipes), [], [], 0.1)[0]:
                lines = os.read(pipe.fileno(), 1 << 16).decode().splitlines()
                if wanted in lines:
                    return pipes[pipe]
                if not lines:
                    del pipes[pipe]
        raise Failed("no member is given \"%s\" of %s" % (wanted, self.topic))

    def find_partition(self, who, mount):
        """Waits until each member is assigned a partition. Returns the partition of member
        `who`."""
        for serial in range(200):
            owners = {}
            for part in range(len(self.procs)):
                line = "%d %d" % (part, serial)
                append(mount, self.topic, part, line)
                owners[self.wait_for(line)] = part
            if len(owners) == len(self.procs):
                return owners[who]
        raise Failed("the members do not share %s" % self.topic)

    def close(self):
        for proc in self.procs:
            proc.kill()
            proc.wait()
            proc.stdout.close()


class MemberKills:
    """Kills a group member together with the broker whose mount it reads. The result is the time
    until a member on another mount receives the next record of its partition."""

    def __init__(self, bench):
        self.bench = bench

    def kill(self, nodes, topic, victim):
        other, third = (node for n, node in nodes.items() if n != victim)
        members = Members(topic, [nodes[victim].dir, other.dir])
        try:
            part = members.find_partition(0, other.dir)
            began = time.monotonic()
            for proc in (members.procs[0], nodes[victim].proc):
                proc.kill()
            append(third.dir, topic, part, "after")
            members.wait_for("after")
            return int((time.monotonic() - began) * 1e9)
        finally:
            members.close()

    def run(self):
        side = self.bench.sides["leader"]
        side.check()
        pattern = side.fresh()
        topic = os.path.basename(os.path.dirname(pattern))
        group = os.path.join(side.mount.dir, "groups", topic)
        with open(pattern.format("config"), "w") as config:
            config.write("num.partitions=2\n")
        touch(["mkdir", group])
        pauses = []
        for i in range(MEMBER_KILLS):
            pauses.append(self.kill(side.cluster.nodes, topic, NODES[i % len(NODES)]))
            side.check()
            side.cluster.wait_in_sync(topic)
        touch(["rmdir", group])
        side.drop(pattern)
        return {"hist": [[ns, 1] for ns in pauses], "max_ns": max(pauses)}


class HalfRate:
    """Sixteen writers, limited to half of their maximum throughput on the leader's mount."""

    def __init__(self, bench):
        self.bench, self.rate = bench, None

    def arm(self, side):
        def run():
            args = ["--warm", "--writers", 16, "--seconds", self.bench.seconds]
            if not self.rate:
                full = self.bench.write_arm("leader", *args)()
                self.rate = int(full["ops"] / full["seconds"] / 2)
            return self.bench.write_arm(side, *args, "--rate", self.rate)()
        return run


def rows(bench, Row, Metric):
    found = []
    for writers, who, least in ((1, "1 writer", None), (16, "16 writers", 12000)):
        args = ["--warm", "--seconds", bench.seconds, "--writers", writers]
        found.append(Row("copied%d" % writers, "cluster", {
            "one broker": bench.write_arm("topicfs", *args),
            "topicfs": bench.write_arm("leader", *args)}, [
                Metric("three brokers: append 100 B, " + who, "rate", "/s", under="one broker",
                       floor=least)]))
        found.append(Row("copied%d-follower" % writers, "cluster", {
            "leader's": bench.write_arm("leader", *args),
            "topicfs": bench.write_arm("follower", *args)}, [
                Metric("  on a follower's mount", "rate", "/s", under="leader's")]))
        found.append(Row("copied%d-producer" % writers, "cluster", {
            "leader's": bench.write_arm("leader", *args),
            "topicfs": bench.write_arm("leader", *args, "--files", writers, name="producers/p{}",
                                       exact=False)}, [
                Metric("  to producers/ID there", "rate", "/s", under="leader's")]))
    half = HalfRate(bench)
    found.append(Row("copied-half", "cluster", {
        "one broker": half.arm("topicfs"), "topicfs": half.arm("leader")}, [
            Metric("  at half of that rate, p50", "p50", "ns", under="one broker"),
            Metric("  p99", "p99", "ns", under="one broker")]))
    args = ["--warm", "--size", 64 << 10, "--bytes", bench.bulk_len]
    found.append(Row("copied-bulk", "cluster", {
        "one broker": bench.write_arm("topicfs", *args),
        "topicfs": bench.write_arm("leader", *args)}, [
            Metric("  64 KiB writes of lines, 1 writer", "bytes", "MB/s", under="one broker")]))
    found.append(Row("copied-cat", "cluster", {
        "one broker": bench.read_arm("big", "topicfs"),
        "topicfs": bench.read_arm("big", "follower")}, [
            Metric("  cat 0 on a follower's mount", "bytes", "MB/s", under="one broker")]))
    found.append(Row("copied-group", "cluster", {"topicfs": group_wake(bench)}, [
        Metric("  append to a group's member on another mount, p50", "p50", "ns", under=None),
        Metric("  p99", "p99", "ns", under=None)]))
    found.append(Row("copied-kill", "cluster", {"topicfs": kills(bench)}, [
        Metric("leader killed, worst of %d" % KILLS, "max_ns", "ns", under=None, limit=50e6),
        Metric("  median", "median", "ns", under=None)], rounds=1))
    found.append(Row("copied-member", "cluster", {"topicfs": MemberKills(bench).run}, [
        Metric("  a group's member killed with its broker, to its next record",
               "median", "ns", under=None),
        Metric("  worst of %d" % MEMBER_KILLS, "max_ns", "ns", under=None)], rounds=1))
    # After the failovers, in which each new coordinator would read these transactions.
    found.append(Row("copied-commit", "cluster", {
        "append": bench.write_arm("leader", "--warm", "--count", COMMITS),
        "topicfs": commit(bench)}, [
            Metric("  commit of a transaction, p50", "p50", "ns", under="append"),
            Metric("  p99", "p99", "ns", under="append")], rounds=1))
    back = Return(bench)
    found.append(Row("copied-return", "cluster", {
        "cp": back.copy, "cp, sync": lambda: back.copy(True), "topicfs": back.catch_up}, [
            Metric("  a follower catches up", "bytes", "MB/s", under="cp"),
            Metric("    against a copy that is durable too", "bytes", "MB/s", under="cp, sync")],
        rounds=3))
    found.append(Row("copied-idle", "cluster", {
        "one broker": lambda: {"rss": bench.empty_rss()}, "topicfs": idle(bench)}, [
            Metric("  idle RSS", "rss", "KiB", under="one broker")], rounds=1))
    return found
