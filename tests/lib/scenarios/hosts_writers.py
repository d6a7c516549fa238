"""Workloads that append records; see hosts_workload.py."""
from hosts_workload import *


class Appends(Workload):
    """Synced records keep their offsets once they are acknowledged or read."""

    topics = {"default": DEFAULT, "flushed": FLUSHED, "synced": PLAIN, "plain": PLAIN}

    def clients(self):
        return [(self.write_with_librdkafka, "flushed", "enable.idempotence=false acks=1"),
                (self.write_with_librdkafka, "flushed",
                 "enable.idempotence=true compression.type=zstd"),
                (self.write_with_librdkafka, "plain", "enable.idempotence=true"),
                (self.write_with_librdkafka, "default", "enable.idempotence=true"),
                (self.read_with_librdkafka,),
                *((self.write_with_http, host, *how) for host in self.site.hosts
                  for how in (("synced", "?sync=true"), ("default", ""))),
                *(client for node in self.site.mounts for client in (
                    (self.write_to_mount, node, "synced", True),
                    (self.write_to_mount, node, "default"),
                    (self.write_to_mount, node, "flushed"), (self.read_from_mount, node)))]

    def write_with_http(self, host, name, query):
        while running(0.4):
            body, t0 = {"value": f"http-{next(serial)}",
                        "partition": random.choice(PARTITIONS)}, now()
            result, response = try_http(host, f"topics/{name}/messages{query}", body)
            self.log("put", t0, result, topic=name, offset=response.get("offset"), **body)

    def read_with_librdkafka(self):
        consumer = self.kafka(ck.Consumer, "group.id=unused enable.auto.commit=false")
        consumer.assign([ck.TopicPartition("flushed", p, 0) for p in PARTITIONS])
        while running(0):
            for r in consumer.consume(500, 0.2):
                if not r.error():
                    self.log("got", now(), partition=r.partition(), offset=r.offset(),
                             value=r.value().decode().rstrip())

    def read_from_mount(self, node):
        while running():
            for r in try_records(node, f"topics/flushed/{random.choice(PARTITIONS)}@-2..json"):
                self.log("got", now(), partition=r["partition"], offset=r["offset"],
                         value=r["value"].rstrip())

    def check_flushed(self, name):
        log = self.final(name)
        self.check_puts(name, log)
        self.forbid(f"{name}: records that vanished after they were read",
                    (row for row in self.history("got")
                     if log.get((row["partition"], row["offset"])) != row["value"]))
        places = {value: place for place, value in log.items()}
        orders = collections.defaultdict(list)
        for row in sorted(self.history("put", topic=name), key=lambda row: row["t0"]):
            if "idempotence=true" in row["by"] and row["value"] in places:
                orders[row["by"], row["partition"]].append(places[row["value"]])
        self.forbid(f"{name}: idempotent producers out of order",
                    (key for key, order in orders.items() if order != sorted(order)))

    def check(self):
        self.check_flushed("flushed")
        self.check_puts("default", self.final("default"))
        self.check_puts("synced", self.final("synced"))
        self.check_puts("plain", self.final("plain"), is_synced=False)


class JavaAppends(Appends):
    """The same holds for Kafka's Java client, and its consumer group skips nothing."""

    topics = {"java": DEFAULT}

    def clients(self):
        return [(self.run_java, "produce", "java", "enable.idempotence=true compression.type=lz4"),
                (self.run_java, "consume", "java", "group.id=java auto.offset.reset=earliest")]

    def check(self):
        self.check_flushed("java")
        for partition in PARTITIONS:
            seen = {row["offset"] for row in self.history("got", partition=partition)}
            self.forbid("java: skipped offsets", set(range(max(seen))) - seen)


class ConditionalAppends(Workload):
    """Appends at an expected offset and reads of the end are linearizable."""

    topics = {"cas": "", "cas-plain": "sync=false"}

    def clients(self):
        return [(self.compete, node, via, name) for name in self.topics
                for via, nodes in (("mount", self.site.mounts), ("http", self.site.hosts))
                for node in nodes]

    def compete(self, node, via, name):
        url, end = f"topics/{name}/messages?partition=0", 0
        while running(0.4):
            t0, last = now(), None
            if random.random() < 0.7:
                last = (try_records(node, f"topics/{name}/0@-1..json") if via == "mount"
                        else try_http(node, url + "&from=-1")[1].get("messages"))
            if last:
                end = last[-1]["offset"] + 1
                self.log("read", t0, "read", topic=name, node=node.number, offset=end,
                         value=last[-1]["value"])
            offset, value, t0 = end + random.choice([0] * 8 + [1, 2]), f"v{next(serial)}", now()
            result = (try_write(node, f"topics/{name}/0@{offset}", value + "\n") if via == "mount"
                      else try_http(node, f"{url}&expected_offset={offset}", {"value": value})[0])
            self.log("put", t0, result, topic=name, partition=0, offset=offset, value=value)
            if result == "ok":
                end = offset + 1
            elif result == "ERANGE" and offset == end:
                end = 0

    @staticmethod
    def ask_porcupine(rows):
        text = "\n".join(json.dumps({"Result": row["result"], "Offset": row["offset"],
                                     "Call": int(row["t0"] * 1e6), "Return": int(row["t1"] * 1e6)})
                         for row in rows)
        return run("build/linear", stdin=text.encode(), cwd=SOURCE, limit_s=90).decode().strip()

    def check(self):
        for name in self.topics:
            log, is_synced = self.final(name), name == "cas"
            puts, reads = self.history("put", topic=name), self.history("read", topic=name)
            offsets = {value: offset for (_, offset), value in log.items()}
            self.check_puts(name, log, is_synced)
            self.forbid(f"{name}: records at an unexpected offset",
                        (r for r in puts if offsets.get(r["value"]) not in (None, r["offset"])))
            self.forbid(f"{name}: records that vanished after they were read",
                        (r for r in reads if offsets.get(r["value"]) != r["offset"] - 1), is_synced)
            rows = [r for r in puts if r["result"] in ("ok", "EEXIST", "ERANGE")]
            # An unknown append that is in the log took effect at some time after its call.
            rows += [r | {"result": "ok", "t1": now()} for r in puts
                     if r["result"] == "unknown" and r["value"] in offsets]
            rows += [r for r in reads if not self.scenario.may_be_stale(r)]
            self.forbid(f"{name}: Porcupine's objections to {len(rows)} operations",
                        {self.ask_porcupine(rows)} - {"Ok"}, is_synced)
            stale = {"result": "read", "offset": 0, "t0": now(), "t1": now()}
            assert_eq("Illegal", self.ask_porcupine([*rows, stale]), "with a stale read")


def retry(call):
    while True:
        try:
            return call(5)
        except ck.KafkaException as e:
            if not e.args[0].retriable():
                raise


class Transactions(Workload):
    """A transaction writes one record to every partition, and is kept or lost as a whole."""

    topics = {"tx": PLAIN}
    has_aborted = False  # librdkafka, since its last commit

    def clients(self):
        return [(self.use_librdkafka,), *((self.use_mount, node) for node in self.site.mounts)]

    def use_librdkafka(self):
        while running():
            producer = self.kafka(ck.Producer, "transactional.id=k transaction.timeout.ms=60000")
            try:
                retry(producer.init_transactions)
                while running():
                    self.transact_with_librdkafka(producer)
            except (ck.KafkaException, SystemError) as e:
                self.log("fatal", now(), str(e.__cause__ or e))

    def transact_with_librdkafka(self, producer):
        value, t0, result = f"kafka-{next(serial)}", now(), "unknown"
        try:
            producer.begin_transaction()
            for partition in PARTITIONS:
                producer.produce("tx", value, partition=partition)
            if random.random() < 0.2:
                result = "aborted"
                producer.flush(5)
                self.abort(producer)
            else:
                retry(producer.commit_transaction)
                result, self.has_aborted = "ok", False
        except ck.KafkaException as e:
            if not e.args[0].txn_requires_abort():
                raise
            self.abort(producer)
            result = "aborted"
        finally:
            self.log("tx", t0, result, value=value, follows_abort=self.has_aborted)

    def abort(self, producer):
        self.has_aborted = True
        retry(producer.abort_transaction)

    def use_mount(self, node):
        base = f"transactions/m{node.number}"
        while running():
            attempt(os.mkdir, node.path(base))
            with contextlib.suppress(OSError), \
                    opened(node.path(base + "/control"), os.O_RDWR) as control:
                result = "ok"
                while result == "ok" and running(0.5):
                    value, t0, result = f"mount-{next(serial)}", now(), "aborted"
                    os.write(control, b"begin\n")
                    if all(try_write(node, f"{base}/topics/tx/{p}", value + "\n") == "ok"
                           for p in PARTITIONS):
                        result = attempt(os.write, control, b"commit\n")
                    self.log("tx", t0, result, value=value)

    def check(self):
        stored, allowed = Counter(self.final("tx").values()), {"ok": (3,), "unknown": (0, 3)}
        self.forbid("transactions that are lost, partial, repeated, or visible after an abort",
                    ((row, stored[row["value"]]) for row in self.history("tx")
                     if stored[row["value"]] not in allowed.get(row["result"], (0,))))
        # An abort with a request in flight can cause these two errors, also with Apache Kafka.
        self.forbid("fatal errors of the transactional producer",
                    (b for a, b in itertools.pairwise([{}, *self.history(by="use_librdkafka")])
                     if b["op"] == "fatal" and not (a.get("follows_abort") and re.search(
                         "INVALID_TXN_STATE|OUT_OF_ORDER_SEQUENCE|out of order", b["result"]))))
