"""Workloads of groups, queues and pipes; see hosts_workload.py."""
from hosts_faults import LOSSY
from hosts_workload import *

INPUTS = {"jobs": FLUSHED, "jobs-plain": PLAIN}


class Commits(Workload):
    """A committed offset never moves back."""

    topics = {"counter": "flush.messages=1"}

    def prepare(self, node):
        node.append("topics/counter/0", b"r\n" * 50000)
        for name in "c-mount", "c-fsync":
            node.make_group(name)

    def clients(self):
        return [(self.use_mounts, "c-mount"), (self.use_mounts, "c-fsync"), (self.use_librdkafka,)]

    def use_mounts(self, name):
        while running():
            reader, writer = random.choices(self.site.mounts, k=2)
            t0 = now()
            for line in try_lines(reader, f"groups/{name}/offsets/counter/0"):
                self.log("read", t0, "read", group=name, node=reader.number,
                         offset=int(line.split()[0]))
            offset, t0 = next(serial), now()
            result = try_write(writer, f"groups/{name}/commit", f"counter 0 {offset}\n",
                               name == "c-fsync")
            self.log("commit", t0, result, group=name, offset=offset)

    def use_librdkafka(self):
        consumer = self.kafka(ck.Consumer, "group.id=c-kafka enable.auto.commit=false")
        while running():
            with contextlib.suppress(ck.KafkaException):
                (found,) = consumer.committed([ck.TopicPartition("counter", 0)], 5)
                if not found.error:
                    self.log("read", now(), "read", group="c-kafka", offset=max(found.offset, -1))
                offset, t0 = next(serial), now()
                consumer.commit(offsets=[ck.TopicPartition("counter", 0, offset)],
                                asynchronous=False)
                self.log("commit", t0, group="c-kafka", offset=offset)

    def check(self):
        for name in "c-mount", "c-kafka", "c-fsync":
            acknowledged, moved_back = -1, []
            for row in self.history(group=name):
                if row["op"] == "read" and row["offset"] < acknowledged:
                    moved_back.append(row | {"acknowledged": acknowledged})
                elif row["result"] == "ok":
                    acknowledged = row["offset"]
            self.forbid(f"{name}: offsets that moved back",
                        (row for row in moved_back if not self.scenario.may_be_stale(row, LOSSY)),
                        name == "c-fsync")


class Deliveries(Workload):
    """Groups and queues deliver every record that survives, also those at reused offsets."""

    topics = INPUTS
    groups = {"group": "jobs", "group-plain": "jobs-plain"}
    queues = {"queue-fsync": "jobs", "queue-plain": "jobs-plain"}

    def prepare(self, node):
        for name in self.groups | self.queues:
            node.make_group(name)
        for name in self.queues:
            node.append(f"groups/{name}/config", b"mode=queue\nredelivery.backoff.ms=0\n")

    def clients(self):
        jobs = (self.write_to_mount, INPUTS), (self.consume, self.groups), (self.work, self.queues)
        return [(method, node, name) for method, names in jobs for name in names
                for node in self.site.mounts]

    def consume(self, node, name):
        path = node.path(f"groups/{name}/topics/{self.groups[name]}@wait=300ms")
        while running():
            with contextlib.suppress(OSError), opened(path, os.O_RDONLY) as fd:
                while running():
                    for value in os.read(fd, 1 << 16).decode().split():
                        self.log("got", now(), group=name, value=value)

    def work(self, node, name):
        source = self.queues[name]
        while running(0.4):
            t0 = now()
            jobs = try_records(node, f"groups/{name}/topics/{source}@take=20,lease=4s.json")
            for job in jobs:
                self.log("got", t0, group=name, value=job["value"])
            acks = "".join(f"accept {source} {j['partition']} {j['offset']} lease={j['lease']}\n"
                           for j in jobs)
            if jobs and try_write(node, f"groups/{name}/ack", acks, name == "queue-fsync") == "ok":
                for job in jobs:
                    self.log("ack", t0, group=name, value=job["value"])

    def backlog(self):
        missing = []
        for name, source in (self.groups | self.queues).items():
            log = self.contents(self.site.client, "topics/" + source)
            seen = {row["value"] for row in self.history("got", group=name)}
            missing += [(name, place) for place, value in log.items() if value not in seen]
        return missing

    def check(self):
        for name in INPUTS:
            self.check_puts(name, self.final(name), name == "jobs")
        for name in self.queues:
            acks = {row["value"]: row["t1"] for row in reversed(self.history("ack", group=name))}
            self.forbid(f"{name}: deliveries after an acknowledgment",
                        (row for row in self.history("got", group=name)
                         if row["t0"] > acks.get(row["value"], row["t0"])), name == "queue-fsync")


class Pipes(Workload):
    """`topicfs pipe` has exactly one result for each surviving record of Deliveries."""

    topics = {name + "-out": PLAIN for name in INPUTS}

    def clients(self):
        return [(self.pipe, node, name) for node in self.site.mounts for name in INPUTS]

    def pipe(self, node, name):
        # The command is slow so that faults are likely to interrupt an open transaction.
        argv = [TOPICFS, "pipe", "--mount", node.mnt, "pipe-" + name, name, name + "-out", "--",
                "sh", "-c", "sleep 0.5; cat"]
        while running(0.5):
            with open(f"{LOG}.pipe", "ab") as log, subprocess.Popen(argv, stderr=log) as process:
                while process.poll() is None and running() and random.random() > 0.005:
                    pass
                process.kill()

    def sources(self):
        return set()

    def backlog(self):
        missing = []
        for name in INPUTS:
            log = self.contents(self.site.client, "topics/" + name)
            results = set(self.contents(self.site.client, f"topics/{name}-out").values())
            missing += [(name, place) for place, value in log.items() if value not in results]
        return missing

    def check(self):
        for name in INPUTS:
            inputs, results = (Counter(self.final(n).values()) for n in (name, name + "-out"))
            self.forbid(f"{name}: results that are repeated or have no input", results - inputs)
