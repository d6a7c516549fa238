#!/usr/bin/env python3
# flags: alone timeout=1750 long=hosts-pauses
# Clients resume their writes while a host is still faulty. The case prints the longest pause of
# each kind of client, for the table in the manual's guarantees.
from hosts_faults import MINORITY
from hosts_scenario import *

# Some faults take effect late, so only a write that starts after this time ends a fault.
SHORTEST_FAULT_S = 12
LIBRDKAFKA = {"librdkafka": "", "librdkafka-tuned": SHORT_TIMEOUTS}
JAVA_CLIENTS = {"java": "", "java-tuned": "request.timeout.ms=10000 "
                "socket.connection.setup.timeout.ms=5000"}


class Probes(Workload):
    """A source is a column of the results, a node and a partition."""

    topics = {"plain": PLAIN} | dict.fromkeys(["flushed", *LIBRDKAFKA, *JAVA_CLIENTS], FLUSHED)
    librdkafka_settings = ""
    files = {(name, p): (f"topics/{name}/{p}", "p\n")
             for name in ("plain", "flushed") for p in PARTITIONS}
    files["commit", 0] = "groups/probe/commit", "plain 0 0\n"
    files["metadata", 0] = "topics/control/config", "retention.ms=1000000{}\n"

    def prepare(self, node):
        os.mkdir(node.path("groups/probe"))

    def clients(self):
        return [*((self.probe, node, *key) for node in self.site.mounts for key in self.files),
                *((self.write_with_librdkafka, name, "enable.idempotence=true " + settings)
                  for name, settings in LIBRDKAFKA.items()),
                *((self.run_java, "produce", *client) for client in JAVA_CLIENTS.items())]

    def probe(self, node, column, partition):
        name, text = self.files[column, partition]
        while running(0.25):
            self.log("probe", now(), try_write(node, name, text.format(next(serial))),
                     topic=column, node=node.number, partition=partition)

    def source_of(self, row):
        return row["topic"], row.get("node"), row["partition"]

    def sources(self):
        return ({(column, node.number, p) for node in self.site.mounts for column, p in self.files}
                | {(column, None, p) for column in LIBRDKAFKA | JAVA_CLIENTS for p in PARTITIONS})

    def pauses(self, fault):
        """The longest time between two acknowledgments, including the recovery."""
        previous, longest = {}, collections.defaultdict(float)
        for row in self.history(result="ok"):
            column, node, _ = source = self.source_of(row)
            if row["t1"] > fault.start and node not in fault.nodes:
                column = "client-" + column if node == "client" else column
                longest[column] = max(longest[column],
                                      row["t1"] - previous.get(source, fault.start))
                previous[source] = row["t1"]
        return " ".join(f"{column}={gap:.1f}" for column, gap in sorted(longest.items()))

    def check(self):
        for name in LIBRDKAFKA | JAVA_CLIENTS:
            self.check_puts(name, self.final(name))


with scenario([Probes]) as s:
    (probes,) = s.workloads
    for kind, role in planned(list(itertools.product(MINORITY, ROLES))):
        s.site.wait_balanced()
        s.wait_for_clients()
        with s.fault(kind, role) as current:
            await_none(lambda: [source
                                for source in probes.stuck_since(current.start + SHORTEST_FAULT_S)
                                if source[1] not in current.nodes],
                       f"clients resume during {kind.__name__}")
        print(kind.__name__, role, probes.pauses(current))
