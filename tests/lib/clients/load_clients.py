"""The client processes of tests/lib/scenarios/load.py: `load_clients.py ROLE NAME TARGET JOURNAL`.

Each client appends its results to its journal, one event per line, and finishes its work at
SIGTERM. TARGET is a list of gateways, or a mount for the roles `writer`, `shipper` and `worker`.
Kafka clients log in if LOAD_LOGIN is USER:PASSWORD. If LOAD_PACED is set, the producers slow down
with the cluster instead of saturating it.
"""
import contextlib
import json
import os
import random
import select
import signal
import sys
import time

sys.path.insert(0, os.environ["SOURCE"] + "/build/kafka-clients")
from confluent_kafka import (OFFSET_BEGINNING, Consumer, KafkaException, Producer,  # noqa: E402
                             TopicPartition)

PARTITIONS = {"plain": 100, "txn": 8}
# Resumable producers are coordinated by topic, so each shipper has its own.
SHIPPED = "shipped-{}"
SHIPPED_LINE = b"%09d\n"
TABLE, TABLE_PARTITIONS = "table", 4
QUEUE = "jobs"
FINISH_S = 180
COMMON = {"reconnect.backoff.ms": 50, "reconnect.backoff.max.ms": 500,
          "topic.metadata.refresh.interval.ms": 5000, "log_level": 2}
if os.environ.get("LOAD_LOGIN"):
    COMMON |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256"}
    COMMON["sasl.username"], COMMON["sasl.password"] = os.environ["LOAD_LOGIN"].split(":")
BACKLOG = 30 if os.environ.get("LOAD_PACED") else 2000
BROKER_STATS = ("name", "state", "outbuf_cnt", "waitresp_cnt", "rxidle", "rxerrs", "req_timeouts")
PARTITION_STATS = ("partition", "leader", "leader_epoch", "broker", "fetch_state", "next_offset",
                   "hi_offset")
stopping = []


def note(*words):
    journal.write(" ".join(map(str, words)) + "\n")


def idempotent(name, servers):
    """Numbers its records in each partition. Half of these producers use old timestamps."""
    def delivered(error, message):
        note("failed" if error else "acked", message.value().decode(), message.partition(),
             error.name() if error else message.offset())

    number = int(name[-1])
    producer = Producer(COMMON | {
        "bootstrap.servers": servers, "enable.idempotence": True, "message.timeout.ms": 0,
        "request.timeout.ms": 8000, "socket.timeout.ms": 8000,
        "linger.ms": 5 * (number % 2), "retry.backoff.ms": 50,
        "compression.type": ("none", "zstd", "lz4", "gzip")[number % 4]})
    counts = [0] * PARTITIONS["plain"]
    while not stopping:
        for _ in range(random.randrange(20) if len(producer) < BACKLOG else 0):
            # A few busy partitions keep five requests in flight.
            p = random.randrange(random.choice((3, len(counts))))
            producer.produce("plain", f"{name}/{counts[p]}".encode(), partition=p,
                             timestamp=int(time.time() * 1000) - number % 2 * 3600000,
                             # Large compressed batches are cached or stored as they are.
                             headers={} if random.randrange(20) else {"padding": "x" * 5000},
                             on_delivery=delivered)
            counts[p] += 1
        producer.poll(0)
        time.sleep(0.02)
    if producer.flush(FINISH_S):
        sys.exit("records are still undelivered")


def updater(name, servers):
    """Sets and deletes the keys of a compacted topic. Large values of rarely changed keys alternate
    with those of a few busy keys, so compaction leaves gaps at the ends of segments."""
    def delivered(error, message):
        value = message.value()
        note("failed" if error else "acked", message.key().decode(),
             value.decode().rstrip(".") if value else "deleted")

    producer = Producer(COMMON | {
        "bootstrap.servers": servers, "enable.idempotence": True, "message.timeout.ms": 0,
        "request.timeout.ms": 8000, "socket.timeout.ms": 8000, "linger.ms": 0,
        "retry.backoff.ms": 50})
    number = 0
    while not stopping:
        if len(producer) < 200:
            number += 1
            key, size = (random.randrange(8), 1500) if number % 4 else (random.randrange(400), 8000)
            value = f"{name}/{number}".ljust(size, ".") if random.randrange(10) else None
            producer.produce(TABLE, value, str(key), partition=key % TABLE_PARTITIONS,
                             on_delivery=delivered)
        producer.poll(0)
        time.sleep(0.01)
    if producer.flush(FINISH_S):
        sys.exit("records are still undelivered")


def retrying(call):
    while True:
        try:
            return call(30)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise


def transact(producer, tag):
    """Returns the outcome that the client reports."""
    cnt = random.randint(1, 12)
    note("begun", tag, cnt)
    results = []
    try:
        producer.begin_transaction()
        for i in range(cnt):
            producer.produce("txn", f"{tag}/{i}".encode(),
                             headers={} if random.randrange(4) else {"padding": "x" * 5000},
                             on_delivery=lambda error, _: results.append(error),
                             partition=random.randrange(PARTITIONS["txn"]))
            producer.poll(random.choice((0, 0, 0.005)))
        if random.randrange(5):
            retrying(producer.commit_transaction)
            return "committed"
        producer.flush(5)
    except KafkaException as e:
        if e.args[0].fatal():
            raise
    # Comparing a KafkaError with None raises TypeError, so list.count() does not work.
    unanswered = cnt - sum(error is None for error in results)
    note("aborting", tag, unanswered)
    retrying(producer.abort_transaction)
    return "aborted"


def transactional(name, servers):
    producer, number = None, 0
    while not stopping:
        tag = f"{name}/{number}"
        number += 1
        try:
            if producer is None:
                producer = Producer(COMMON | {
                    "bootstrap.servers": servers, "transactional.id": name, "linger.ms": 0,
                    "retry.backoff.ms": 50, "transaction.timeout.ms": 30000,
                    "socket.timeout.ms": 8000,
                    "compression.type": ("lz4", "none", "zstd")[int(name[-1]) % 3]})
                retrying(producer.init_transactions)
            note(transact(producer, tag), tag)
        except KafkaException as e:
            note("fatal", tag, e.args[0].name())
            print(f"{tag}: {e}", flush=True)
            producer = None
        time.sleep(0.02)


def new_consumer(name, servers, settings):
    """Keeps the state of its connections and partitions in log.NAME, which explains a stall."""
    def save(text):
        stats = json.loads(text)
        with open(f"log.{name}", "w", encoding="ascii") as f:
            print(time.strftime("%T", time.gmtime()), "queued", stats["replyq"], file=f)
            for b in stats["brokers"].values():
                print(*(f"{key}={b[key]}" for key in BROKER_STATS), file=f)
            for topic, t in stats["topics"].items():
                for p in t["partitions"].values():
                    print(topic, *(f"{key}={p[key]}" for key in PARTITION_STATS), file=f)

    return Consumer(COMMON | settings | {
        "bootstrap.servers": servers, "auto.offset.reset": "earliest",
        "statistics.interval.ms": 10000, "stats_cb": save})


def consume(consumer):
    while not stopping:
        for m in consumer.consume(500, 0.2):
            if m.error():
                print(m.error(), flush=True)
            else:
                note("read", m.topic(), m.partition(), m.offset(), m.value().decode(),
                     m.leader_epoch())
    consumer.close()


def assigned(name, servers):
    """Reads all partitions from their start, without a group."""
    consumer = new_consumer(name, servers, {"group.id": name, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, p, OFFSET_BEGINNING)
                     for topic, cnt in PARTITIONS.items() for p in range(cnt)])
    note("assigned")
    consume(consumer)


def member(name, servers):
    consumer = new_consumer(name, servers, {
        "group.id": "load", "session.timeout.ms": 15000, "heartbeat.interval.ms": 1000,
        "auto.commit.interval.ms": 500})
    consumer.subscribe(list(PARTITIONS), on_assign=lambda *_: note("assigned"))
    consume(consumer)


def writer(name, mount):
    """Appends through a mount. It does not retry, so a failed record may be missing."""
    number = 0
    while not stopping:
        value, p = f"{name}/{number}", random.randrange(3)
        number += 1
        try:
            with open(f"{mount}/topics/plain/{p}.json", "r+b", buffering=0) as f:
                f.write(json.dumps({"value": value}).encode() + b"\n")
                note("acked", value, p, json.loads(f.read(4096))["offset"])
        except (OSError, ValueError):
            note("unknown", value, p)
        time.sleep(0.02)


def shipper(name, mount):
    """Ships numbered lines through a resumable producer, and resumes after every error."""
    width = len(SHIPPED_LINE % 0)
    while not stopping:
        with (contextlib.suppress(OSError),
              open(f"{mount}/topics/{SHIPPED.format(name)}/producers/p", "ab", buffering=0) as f):
            size = os.fstat(f.fileno()).st_size
            for _ in range(random.randint(1, 5)):
                lines = b"".join(SHIPPED_LINE % (size // width + i) for i in range(5))
                size += f.write(lines[size % width:][:random.randint(1, 4 * width)])
            note("shipped", size // width)
        time.sleep(0.02)


def accept(mount, records):
    for r in records:
        note("leased", r["partition"], r["offset"], r["value"], r["lease"], time.monotonic())
    with open(f"{mount}/groups/{QUEUE}/ack", "wb", buffering=0) as ack:
        ack.write("".join(f"accept txn {r['partition']} {r['offset']} lease={r['lease']}\n"
                          for r in records).encode())
    for r in records:
        note("accepted", r["partition"], r["offset"], r["value"], r["lease"], time.monotonic())


def worker(name, mount):
    """Accepts the records of the topic txn from a queue. It reopens its stream after an error."""
    while not stopping:
        with (contextlib.suppress(OSError),
              open(f"{mount}/groups/{QUEUE}/topics/txn.json", "rb", buffering=0) as stream):
            os.set_blocking(stream.fileno(), False)
            while not stopping:
                if select.select([stream], [], [], 0.2)[0] and (text := stream.read(1 << 19)):
                    accept(mount, [json.loads(line) for line in text.splitlines()])
                    time.sleep(0.02)
        time.sleep(0.02)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    roles = {f.__name__: f for f in (idempotent, updater, transactional, assigned, member, writer,
                                     shipper, worker)}
    with open(sys.argv[4], "a", buffering=1, encoding="ascii") as journal:
        roles[sys.argv[1]](sys.argv[2], sys.argv[3])
