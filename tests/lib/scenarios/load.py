"""A mixed load on a cluster, and the check of its result.

    with Load(gateway_addresses, mounts) as load:
        ...faults...
        load.wait_for_progress()
        load.finish()

librdkafka producers (idempotent and transactional) and consumers use the gateways, and one writer
and one resumable producer use each mount. finish() compares their journals with the topics. It
fails for records that are lost, duplicated or reordered, for a transaction that is torn or is
visible after an abort, for an acknowledged offset that is wrong, and for a consumer that saw
anything but the log.
"""
import collections
import json
import os
import subprocess
import sys

from load_clients import (FINISH_S, PARTITIONS, QUEUE, SHIPPED, SHIPPED_LINE, TABLE,
                          TABLE_PARTITIONS)
from t import CASE_DIR, assert_eq, fail, pause, wait_until

PROGRESS_S = 120
SUCCESSES = (b"acked ", b"committed ", b"read ", b"shipped ", b"accepted ")


class Client:
    def __init__(self, role, name, target, login=""):
        self.role, self.name, self.journal = role, name, f"{CASE_DIR}/journal.{name}"
        with open(self.journal, "w", encoding="ascii"):
            self.process = subprocess.Popen(
                [sys.executable, os.environ["LIB"] + "/load_clients.py", role, name, target,
                 self.journal], stdin=subprocess.DEVNULL, cwd=CASE_DIR,
                env=os.environ | {"LOAD_LOGIN": login})

    def events(self):
        with open(self.journal, encoding="ascii") as f:
            yield from (line.split() for line in f if line.endswith("\n"))

    def has_succeeded_since(self, pos):
        assert_eq(None, self.process.poll(), f"exit status of {self.name}")
        with open(self.journal, "rb") as f:
            f.seek(pos)
            return any(line.startswith(SUCCESSES) for line in f)

    def finish(self):
        self.process.terminate()
        assert_eq(0, self.process.wait(FINISH_S + 30), f"exit status of {self.name}")


class Load:
    def __init__(self, gateways, mounts, settings="segment.bytes=1048576\n", login=""):
        """`settings` has lines for the config file of each topic. `login` is the USER:PASSWORD of
        the Kafka clients."""
        self.mount, self.gateways, self.login = mounts[0], ",".join(gateways), login
        for name, cnt in PARTITIONS.items():
            os.mkdir(f"{self.mount}/topics/{name}")
            with open(f"{self.mount}/topics/{name}/config", "w", encoding="ascii") as f:
                f.write(f"num.partitions={cnt}\n{settings}")
        counts = {"idempotent": 4, "transactional": 2, "assigned": 1, "member": 2}
        self.clients = [Client(role, f"{role}{i}", self.gateways, login)
                        for role, cnt in counts.items() for i in range(cnt)]
        self.clients += [Client("writer", f"writer{i}", m) for i, m in enumerate(mounts)]
        for i, mount in enumerate(mounts):
            path = f"{self.mount}/topics/{SHIPPED.format(f'shipper{i}')}"
            os.mkdir(path)
            with open(f"{path}/config", "a", encoding="ascii") as f:
                f.write(settings)
            self.clients.append(Client("shipper", f"shipper{i}", mount))
        self.logs = {}

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        for client in self.clients:
            client.process.kill()
            client.process.wait()

    def of(self, *roles):
        return [c for c in self.clients if c.role in roles]

    def wait_for_progress(self):
        """Waits until every client succeeds again. A group member may lack an assignment."""
        positions = {c: os.path.getsize(c.journal) for c in self.clients}
        teams = [[c] for c in self.clients if c.role != "member"] + [self.of("member")]
        for team in teams:
            wait_until(lambda team=team: any(c.has_succeeded_since(positions[c]) for c in team),
                       PROGRESS_S, f"{team[0].name} makes progress")

    def add_consumer(self):
        """Starts another consumer, which must read all records from the start."""
        self.clients.append(Client("assigned", "assigned-later", self.gateways, self.login))

    def add_queue(self, mounts):
        """Creates a queue for the transactional records, and starts a worker on each mount."""
        os.mkdir(f"{self.mount}/groups/{QUEUE}")
        with open(f"{self.mount}/groups/{QUEUE}/config", "a", encoding="ascii") as f:
            f.write("mode=queue\ncommit=manual\nmax.poll.records=50\nredelivery.backoff.ms=0\n")
        self.clients += [Client("worker", f"worker{i}", m) for i, m in enumerate(mounts)]

    def add_table(self):
        """Creates a compacted topic with two replicas, and starts a producer that updates it."""
        with open(f"{self.mount}/cluster/control", "a", encoding="ascii") as f:
            f.write(f"create {TABLE} num.partitions={TABLE_PARTITIONS} replication.factor=2 "
                    "min.insync.replicas=2 cleanup.policy=compact segment.bytes=16384 "
                    "min.cleanable.dirty.ratio=0.01 delete.retention.ms=2000\n")
        self.clients.append(Client("updater", "updater0", self.gateways, self.login))

    def check_table(self, mount):
        """Each key has the last value that was acknowledged. Call it after finish()."""
        expected, found = {}, {}
        for kind, key, value in self.of("updater")[0].events():
            assert_eq("acked", kind, f"delivery of {value} for key {key}")
            expected[key] = value
        for p in range(TABLE_PARTITIONS):
            with open(f"{mount}/topics/{TABLE}/{p}.json", encoding="ascii") as f:
                for record in map(json.loads, f):
                    found[record["key"]] = (record.get("value") or "deleted").rstrip(".")
        for key in expected.keys() | found.keys():
            assert_eq(expected.get(key), found.get(key, "deleted"), f"key {key} on {mount}")
        return len(expected)

    def read_logs(self, mount):
        logs = {}
        for name, cnt in PARTITIONS.items():
            for p in range(cnt):
                with open(f"{mount}/topics/{name}/{p}", encoding="ascii") as f:
                    logs[name, p] = f.read().split()
        return logs

    def finish(self):
        """Checks the result and prints a summary. Call it when the cluster is healthy."""
        for client in self.of("idempotent", "updater", "transactional", "writer", "shipper"):
            client.finish()
        self.logs = self.read_logs(self.mount)
        for team in (*([c] for c in self.of("assigned")), self.of("member")):
            wait_until(lambda team=team: self.has_read_ends(team), PROGRESS_S,
                       f"{team[0].name} reaches the end")
        if self.of("worker"):
            wait_until(self.is_queue_empty, PROGRESS_S, "the queue is empty")
        for client in self.of("assigned", "member", "worker"):
            client.finish()
        if self.of("worker"):
            self.check_queue()
        self.check_order()
        acked = sum(self.check_acks(c) for c in self.of("idempotent", "writer"))
        outcomes = self.check_transactions()
        rewinds = self.check_consumers()
        shipped = sum(self.check_shipped(c) for c in self.of("shipper"))
        print(f"{sum(map(len, self.logs.values()))} records, {acked} acknowledged offsets, "
              f"{shipped} shipped lines, transactions: {dict(outcomes)}, "
              f"{rewinds} rewinds to an epoch's start", flush=True)

    def has_read_ends(self, team):
        pause(0.5)
        ends = {(name, str(p), str(len(log) - 1)) for (name, p), log in self.logs.items() if log}
        return ends <= {tuple(e[1:4]) for c in team for e in c.events() if tuple(e[1:4]) in ends}

    def is_queue_empty(self):
        pause(0.1)
        with open(f"{self.mount}/groups/{QUEUE}/lag", encoding="ascii") as f:
            starts = {(row[0], int(row[1])): row[2] for row in map(str.split, f.readlines()[1:])}
        return all(starts.get(where) == str(len(log)) for where, log in self.logs.items()
                   if where[0] == "txn" and log)

    def check_queue(self):
        """Each record was leased, and no accept succeeded before its last lease. An earlier lease
        can succeed afterward, because it counts as a repetition."""
        seen = {"leased": collections.defaultdict(list), "accepted": collections.defaultdict(list)}
        for kind, *record, token, when in (e for c in self.of("worker") for e in c.events()):
            seen[kind][tuple(record)].append((int(token, 16), float(when)))
        records = {(str(p), str(offset), value) for (name, p), log in self.logs.items()
                   if name == "txn" for offset, value in enumerate(log)}
        assert_eq(set(), records ^ seen["leased"].keys(), "records that the queue lost or added")
        assert_eq([], [r for r, accepts in seen["accepted"].items()
                       if min(when for _, when in accepts) < max(seen["leased"][r])[1]],
                  "accepted before the last lease")

    def check_order(self):
        """The records of each client have rising numbers in every partition."""
        for where, log in self.logs.items():
            last = {}
            for offset, value in enumerate(log):
                name, *numbers = value.split("/")
                numbers = [int(n) for n in numbers]
                if name.startswith("idempotent"):
                    assert_eq([last.get(name, [-1])[0] + 1], numbers, f"{name} in {where}@{offset}")
                elif not name.startswith("writer") and numbers <= last.get(name, []):
                    fail(f"{value} at {where}@{offset} is duplicated or reordered")
                last[name] = numbers
        writes = [v for log in self.logs.values() for v in log if v.startswith("writer")]
        assert_eq(len(writes), len(set(writes)), "records written through mounts")

    def check_acks(self, client):
        cnt = 0
        for kind, value, partition, *rest in client.events():
            if kind == "failed":
                fail(f"{value} for partition {partition} was not delivered: {rest[0]}")
            if kind != "acked":
                continue
            log = self.logs["plain", int(partition)]
            offset = -1 if rest[0] == "None" else int(rest[0])
            cnt += offset >= 0
            # librdkafka reports no offset if it infers delivery from a later batch.
            if not (value in log if offset < 0 else log[offset:offset + 1] == [value]):
                fail(f"{value} was acknowledged at {partition}@{offset}, and is "
                     + (f"at {log.index(value)}" if value in log else "lost"))
        return cnt

    def check_shipped(self, client):
        with open(f"{self.mount}/topics/{SHIPPED.format(client.name)}/0", "rb") as f:
            lines = f.readlines()
        for offset, line in enumerate(lines):
            assert_eq(SHIPPED_LINE % offset, line, f"line {offset} of {client.name}")
        if len(lines) < max(int(cnt) for _, cnt in client.events()):
            fail(f"{client.name} has lost acknowledged lines")
        return len(lines)

    @staticmethod
    def check_fatal_errors(events):
        """An abort with unacknowledged records can make librdkafka fail, also with Kafka. The abort
        gets INVALID_TXN_STATE if AddPartitionsToTxn was lost. If a Produce response was lost, that
        producer's next batch for the partition gets OUT_OF_ORDER_SEQUENCE_NUMBER."""
        aborts = set()
        for kind, tag, *rest in events:
            if kind == "aborting" and int(rest[0]):
                aborts.add(tag)
            elif kind == "fatal":
                causes = {"INVALID_TXN_STATE": aborts & {tag},
                          "OUT_OF_ORDER_SEQUENCE_NUMBER": aborts - {tag}}
                if not causes.get(rest[0]):
                    fail(f"transaction {tag} failed with {rest[0]}, which no abort explains")
                aborts.clear()

    def check_transactions(self):
        for client in self.of("transactional"):
            self.check_fatal_errors(client.events())
        visible = collections.Counter(value.rsplit("/", 1)[0] for (name, _), log in
                                      self.logs.items() if name == "txn" for value in log)
        outcomes, sizes = collections.Counter(), {}
        for kind, tag, *rest in (e for c in self.of("transactional") for e in c.events()):
            if kind == "begun":
                sizes[tag] = int(rest[0])
                continue
            if kind == "aborting":
                continue
            size = sizes.get(tag, 0)
            allowed = {"committed": (size,), "aborted": (0,), "fatal": (0,)}[kind]
            if visible.pop(tag, 0) not in allowed:
                fail(f"transaction {tag} of {size} records is {kind}, but the topic disagrees")
            outcomes[" ".join([kind, *rest])] += 1
        assert_eq({}, dict(visible), "records of unknown transactions")
        return outcomes

    def check_consumers(self):
        """Consumers read every record in order, and only once between rebalances. The exception is
        a race in librdkafka: if a fetch completes while it validates its position after a failover,
        it returns to the first record of the new leader epoch. Returns how often that happened."""
        epochs = {(e[1], int(e[2]), int(e[3])): e[5] for c in self.of("assigned")
                  for e in c.events() if e[0] == "read"}
        rewinds = 0
        seen = {role: collections.defaultdict(set) for role in ("assigned", "member")}
        for client in self.of(*seen):
            expected = {}
            for event in client.events():
                if event[0] == "assigned":
                    expected = {}
                    continue
                where, offset = (event[1], int(event[2])), int(event[3])
                assert_eq(self.logs[where][offset:offset + 1], event[4:5], f"{where}@{offset}")
                if 0 < offset < expected.get(where, 0) and epochs[*where, offset - 1] != event[5]:
                    rewinds += 1
                else:
                    before = epochs.get((*where, offset - 1))
                    assert_eq(expected.get(where, offset), offset,
                              f"{client.name} in {where}, leader epoch {event[5]} after {before}")
                expected[where] = offset + 1
                seen[client.role][where].add(offset)
        for role, offsets in seen.items():
            for where, log in self.logs.items():
                assert_eq(len(log), len(offsets[where]), f"records of {where} read by {role}")
        return rewinds
