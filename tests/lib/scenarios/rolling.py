"""Restarts, reloads and kills each of three brokers while Kafka consumer groups read a topic.

The values in each partition of the topic `in` are "PARTITION N", where N counts from 0. The groups
belong to another user than the producer, and all clients use TLS and log in."""

import contextlib
import os
import threading
import time
from collections.abc import Iterator

from kafka_group_client import GroupClient
from t import CASE_DIR, assert_eq, pause, run, skip, wait_until
from three import NODES, Cluster, Node, free_ports

import confluent_kafka  # isort: skip

OFFSETS = "__consumer_offsets"
PARTITIONS = range(4)
MEMBER_CNT = 2
KINDS = ("classic", "classic-static", "classic-cooperative", "consumer", "consumer-static")
# ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, REBALANCE_IN_PROGRESS, FENCED_INSTANCE_ID,
# FENCED_MEMBER_EPOCH and STALE_MEMBER_EPOCH
MEMBERSHIP_ERRORS = (22, 25, 27, 82, 110, 113)


class Group:
    """What the members of a group have seen. An event is a rebalance callback or an error."""

    def __init__(self, name: str, member_cnt: int = MEMBER_CNT) -> None:
        self.name, self.member_cnt = name, member_cnt
        self.lines: list[str] = []

    def report(self) -> list[str]:
        return list(self.lines)

    def events(self) -> list[str]:
        return [line for line in self.report() if not line.startswith("record ")]

    def values(self) -> list[str]:
        return [line[7:] for line in self.report() if line.startswith("record ")]


class Rolling:
    def __init__(self, cluster: Cluster, ports: list[int]) -> None:
        self.cluster, self.ports = cluster, ports
        self.servers = ",".join(f"127.0.0.1:{port}" for port in ports)
        self.groups: list[Group] = []
        self.expected_events: dict[str, list[str]] = {}
        self.sent_cnt = 0  # in each partition
        self.failures: list[object] = []

    def config(self, user: str) -> dict[str, object]:
        """The settings of a librdkafka client."""
        return {"bootstrap.servers": self.servers, "security.protocol": "sasl_ssl",
                "ssl.ca.location": CASE_DIR + "/cert.pem", "sasl.mechanism": "PLAIN",
                "sasl.username": user, "sasl.password": user + "-token", "log_level": 2,
                "reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200}

    def running(self) -> Node:
        return next(node for node in self.cluster if node.process.poll() is None)

    def create(self, name: str) -> None:
        self.running().append("cluster/control",
                              f"create {name} num.partitions={len(PARTITIONS)}\n".encode())
        os.chmod(self.running().path("topics/" + name), 0o777)
        self.cluster.wait_in_sync(name)

    @contextlib.contextmanager
    def thread(self, function, *args) -> Iterator[None]:
        """Runs function(stop, *args) during the `with`."""
        def guarded() -> None:
            try:
                function(stop, *args)
            except Exception as error:
                self.failures.append(error)

        stop, thread = threading.Event(), threading.Thread(target=guarded, daemon=True)
        thread.start()
        yield
        stop.set()
        thread.join()

    def produce(self, stop: threading.Event) -> None:
        producer = confluent_kafka.Producer({
            **self.config("root"), "enable.idempotence": True, "compression.type": "zstd",
            "on_delivery": lambda error, _: error and self.failures.append(error)})
        while not stop.wait(0.1):
            for _ in range(5):
                for p in PARTITIONS:
                    producer.produce("in", f"{p} {self.sent_cnt}", "k" * 50, p)
                self.sent_cnt += 1
            producer.poll(0)
        assert_eq(0, producer.flush(60), "unacknowledged records")

    def consume(self, stop: threading.Event, group: Group, number: int) -> None:
        def on_commit(error, partitions) -> None:
            group.lines.extend(f"commit {e}" for e in (error, *(p.error for p in partitions))
                               if e and e.code() in MEMBERSHIP_ERRORS)

        def note(event: str):
            return lambda _, parts: group.lines.append(f"{event} {[p.partition for p in parts]}")

        config = {**self.config("nobody"), "group.id": group.name, "auto.offset.reset": "earliest",
                  "auto.commit.interval.ms": 200, "fetch.error.backoff.ms": 100,
                  "on_commit": on_commit}
        for word, setting, value in (
                ("consumer", "group.protocol", "consumer"),
                ("classic", "heartbeat.interval.ms", 200),
                ("static", "group.instance.id", f"instance-{number}"),
                ("cooperative", "partition.assignment.strategy", "cooperative-sticky")):
            if word in group.name:
                config[setting] = value
        consumer = confluent_kafka.Consumer(config)
        consumer.subscribe(["in"], on_assign=note("assigned"), on_revoke=note("revoked"),
                           on_lost=note("lost"))
        while not stop.is_set():
            for m in consumer.consume(1000, 0.1):
                group.lines.append(f"error {m.error()}" if m.error()
                                   else "record " + m.value().decode())
        consumer.close()

    def members(self, group: Group) -> list | None:
        """The member IDs, group epoch and assignments, or None until the group is stable."""
        with contextlib.closing(GroupClient(self.ports[0], "root", "root-token", "cert.pem")) as c:
            port = c.call("FindCoordinator", 1, Key=group.name)["Port"]
        if port not in self.ports:
            return None
        with contextlib.closing(GroupClient(port, "root", "root-token", "cert.pem")) as c:
            if "consumer" in group.name:
                (got,) = c.call("ConsumerGroupDescribe", 0, GroupIds=[group.name])["Groups"]
                found = [(m["MemberId"], got["GroupEpoch"], m["Assignment"])
                         for m in got["Members"] if m["Assignment"]["TopicPartitions"]]
            else:
                (got,) = c.call("DescribeGroups", 5, Groups=[group.name])["Groups"]
                found = [(m["MemberId"], m["MemberAssignment"]) for m in got["Members"]
                         if any(m["MemberAssignment"][2:6])]  # the number of topics
        is_stable = got["GroupState"] == "Stable" and len(found) == group.member_cnt
        return sorted(found) if is_stable else None

    def wait_for_commits(self, end: int, when: str) -> None:
        """Waits until every group has committed this offset. Fails at the first new event."""
        def has_committed(group: Group) -> bool:
            assert_eq([], self.failures, when)
            events = group.events()
            known = self.expected_events.get(group.name, events)
            assert_eq([], events[len(known):], f"events of {group.name} {when}")
            with contextlib.suppress(OSError, IndexError):
                paths = (f"groups/{group.name}/offsets/in/{p}" for p in PARTITIONS)
                if all(int(self.running().read(path).split()[0]) >= end for path in paths):
                    return True
            pause(0.1)
            return False

        began = time.monotonic()
        for group in self.groups:
            wait_until(lambda g=group: has_committed(g), 90, f"{group.name} commits {when}")
        print(f"{time.monotonic() - began:.1f} s {when}", flush=True)

    def disturb(self, node: Node, action: str) -> None:
        when = f"after the {action} of broker {node.number}"
        getattr(node, action)()
        self.wait_for_commits(self.sent_cnt + 2, when)
        if action != "reload":
            node.start()
            node.wait_ready()
        for name in ("in", OFFSETS):
            self.cluster.wait_in_sync(name)

    def roll(self) -> None:
        def all_members() -> list:
            return [wait_until(lambda g=g: self.members(g), 90, f"{g.name} is stable")
                    for g in self.groups]

        all_members()
        with self.thread(self.produce):
            self.wait_for_commits(1, "at the start")
            members = all_members()
            self.expected_events = {group.name: group.events() for group in self.groups}
            for action in ("stop", "reload", "kill"):
                for node in self.cluster:
                    self.disturb(node, action)
        self.wait_for_commits(self.sent_cnt, "at the end")
        for group, before, after in zip(self.groups, members, all_members()):
            assert_eq(before, after, "members of " + group.name)
            wait_until(lambda g=group: len(g.values()) >= len(PARTITIONS) * self.sent_cnt)
            counts = [0] * len(PARTITIONS)
            for value in group.values():
                p, n = map(int, value.split())
                assert_eq(counts[p], n, f"the next record of {group.name} in partition {p}")
                counts[p] += 1
            assert_eq([self.sent_cnt] * len(PARTITIONS), counts, group.name)


@contextlib.contextmanager
def rolling_cluster(is_spread: bool = False) -> Iterator[Rolling]:
    """Starts the brokers, and a group of librdkafka consumers of each kind."""
    if os.geteuid():
        skip("needs root")
    os.chmod(CASE_DIR, 0o755)
    with open("tokens", "w", encoding="utf-8") as f:
        f.write("root-token root\nnobody-token nobody\n")
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-keyout", "key.pem", "-out", "cert.pem", "-days", "2", "-subj", "/CN=localhost", "-addext",
        "subjectAltName=IP:127.0.0.1", cwd=CASE_DIR)
    cluster = Cluster("--tokens", "tokens", "--tls-cert", "cert.pem", "--tls-key", "key.pem",
                      "--set", "offsets.topic.num.partitions=6")
    rolling = Rolling(cluster, free_ports(len(NODES)))
    for node, port in zip(cluster, rolling.ports):
        node.argv += ["--kafka", f"127.0.0.1:{port}"]
    with cluster, contextlib.ExitStack() as stack:
        wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == len(NODES)
                               for node in cluster), 30, "the gateways know each other")
        cluster[1].append("cluster/acls", b"allow User:* read topic *\n")
        rolling.create("in")
        if is_spread:
            cluster[1].append("cluster/control", b"spread\n")
            wait_until(lambda: b"spread" not in cluster[1].read("cluster/control") and
                       len({p["leader"] for p in cluster[1].status(OFFSETS)}) == len(NODES), 60)
        for kind in KINDS:
            rolling.groups.append(Group(kind))
            for number in range(MEMBER_CNT):
                stack.enter_context(rolling.thread(rolling.consume, rolling.groups[-1], number))
        yield rolling
