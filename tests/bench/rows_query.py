"""Query benchmarks: reading jsonl, and DuckDB on a topic compared with the same file on disk."""
import concurrent.futures
import json
import os
import sys
import time

from sides import Failed, call, touch

LIMIT_S = 120
PARTITIONS = 4
OUTPUT_BYTES = 10**9
DUCKDB = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../build/duckdb")
SCHEMA = {"type": "record", "name": "Order", "fields": [
    {"name": name, "type": kind} for name, kind in (
        ("id", "long"), ("customer", "string"), ("item", "string"), ("quantity", "int"),
        ("amount", "double"), ("paid", "boolean"), ("note", ["null", "string"]))]}

# Encodes 2,000 orders once, then copies them to the partitions in turn as Kafka batches.
FILL = """
import json, sys
topic, sample, partitions, wanted = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
with open(sample + "/0.jsonl", "w") as f:
    for i in range(2000):
        value = {"id": 10**9 + i, "customer": f"customer-{i % 997}", "item": f"chair, model {i}",
                 "quantity": i % 7, "amount": i * 37 % 10000 / 100, "paid": i % 3 > 0,
                 "note": "leave the parcel with the neighbors" if i % 2 else None}
        f.write(json.dumps({"key": value["customer"], "value": value}, separators=",:") + "\\n")
with open(sample + "/0.batch", "rb") as f, open(sample + "/0.jsonl", "rb") as text:
    batches, cnt = f.read(), wanted // len(text.read()) + 1
for i in range(cnt):
    with open(f"{topic}/{i % partitions}.batch", "ab", buffering=0) as f:
        f.write(batches)
print(cnt * 2000)
"""

COUNT = """
import sys, time
sys.path.insert(0, sys.argv[1])
import duckdb
duckdb.sql("set enable_progress_bar = false")
begin = time.monotonic()
rows, = duckdb.execute("select count(*) from read_json(?)", [sys.argv[2]]).fetchall()[0]
print(rows, time.monotonic() - begin)
"""


def output_of(*argv):
    code, out, err = call([str(word) for word in argv], LIMIT_S)
    if code:
        raise Failed((err.strip().splitlines() or [f"{argv[0]} failed"])[-1])
    return out


def write(path, text):
    touch(["sh", "-c", 'printf "%s\n" "$2" > "$1"', "sh", path, text])


class Orders:
    """A topic with 1 GB of jsonl output, and a copy of it on disk. Created on first use."""

    def __init__(self, bench, kind):
        self.bench, self.kind = bench, kind
        self.topic, self.rows = None, 0
        self.copy = bench.sub(f"orders-{kind}.jsonl")

    def path(self):
        side = self.bench.sides["topicfs"]
        side.check()
        if not self.topic:
            topic, sample = (os.path.dirname(side.fresh(cnt)) for cnt in (PARTITIONS, 1))
            write(topic + "/config", "message.timestamp.type=LogAppendTime")
            if self.kind == "avro":
                subject = os.path.join(side.mount.dir, "schemas", "order")
                touch(["mkdir", "-p", subject])
                write(subject + "/1.avro", json.dumps(SCHEMA))
                write(sample + "/config", "schema=order")
            self.rows = int(output_of(sys.executable, "-c", FILL, topic, sample, PARTITIONS,
                                      OUTPUT_BYTES))
            output_of("dd", f"if={topic}/all.jsonl", f"of={self.copy}", "bs=1M")
            os.sync()
            self.topic = topic
        return self.topic + "/all.jsonl"

    def forget_size(self):
        """A change of the topic's configuration invalidates its cached sizes."""
        write(os.path.dirname(self.path()) + "/config", f"retention.ms={time.time_ns() // 10**6}")

    def cat(self):
        path = self.path()
        begin = time.monotonic()
        output_of("sh", "-c", 'cat "$1" >/dev/null', "sh", path)
        return {"bytes": os.path.getsize(self.copy), "seconds": time.monotonic() - begin}

    def first_cat(self):
        self.forget_size()
        return self.cat()

    def count(self, on_disk=False):
        path = self.path()
        rows, seconds = output_of(sys.executable, "-c", COUNT, DUCKDB,
                                  self.copy if on_disk else path).split()
        if int(rows) != self.rows:
            raise Failed(f"DuckDB counted {rows} of {self.rows} rows")
        return {"ns": float(seconds) * 1e9}

    def first_count(self):
        self.forget_size()
        return self.count()

    def append_during_queries(self):
        """Appends to another topic at a fixed rate during a first query and repeated ones."""
        side = self.bench.sides["topicfs"]
        self.forget_size()
        pattern = side.fresh()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            appends = pool.submit(self.bench.client, "append", "--path", pattern, "--writers", 8,
                                  "--rate", 2000, "--seconds", 6)
            while not appends.done():
                self.count()
        side.drop(pattern)
        return appends.result()


def rows(bench, Row, Metric):
    found = []
    for kind, name in ("json", "JSON"), ("avro", "Avro"):
        orders = Orders(bench, kind)
        found += [
            Row(f"jsonl-{kind}", "query", {"first": orders.first_cat, "topicfs": orders.cat}, [
                Metric(f"cat all.jsonl, {name} values", "bytes", "MB/s", under="first",
                       floor=300e6 if kind == "json" else None)], rounds=3),
            Row(f"duckdb-{kind}", "query", {
                "native": lambda orders=orders: orders.count(on_disk=True),
                "topicfs": orders.count}, [
                Metric(f"DuckDB count over 1 GB, {name}, repeated", "ns", "ns", under="native")]),
            Row(f"duckdb-first-{kind}", "query", {"topicfs": orders.first_count}, [
                Metric("  first query", "ns", "ns")], rounds=3),
            Row(f"duckdb-append-{kind}", "query", {"topicfs": orders.append_during_queries}, [
                Metric("  append alongside, p99", "p99", "ns")], rounds=3)]
    return found
