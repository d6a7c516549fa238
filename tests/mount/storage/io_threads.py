#!/usr/bin/env python3
# flags: slow timeout=240
"""With io.send.threads, nothing reveals a record before its write, a failed write is never
acknowledged, and kills lose no acknowledged record."""
import glob
import mmap
import resource

from three import *
from clients import Kafka, answer_of
from kafka_wire import Connection, batch, error_at, fetch_body, produce_body

import confluent_kafka

# Under `suite --threads`, this case fails unless the suite has turned the threads on.
THREADS = () if "TOPICFS_THREADED" in os.environ else ("--set", "io.send.threads=2")
VALUES = [b"x" * 999] * 64
MAP_LOCKED = 0x2000


def metric(name, mount=MNT):
    with open(mount + "/metrics", encoding="ascii") as f:
        return int(re.search(rf"\ntopicfs_{name} (\d+)", f.read())[1])


def stored_len(name):
    return sum(map(os.path.getsize, glob.glob(glob.escape(DATA) + f"/{name}-0/*.data")))


def check_slow_writes():
    """strace delays each write of the thread, so a response that did not wait would win."""
    make_topic("slow")
    via, sent = Connection(kafka.port), batch(VALUES)
    assert_eq(0, via.produce(b"slow", sent))
    tasks = f"/proc/{broker.pid}/task"
    tid = next(t for t in os.listdir(tasks) if name_of_process(t) == "topicfs-write")
    with subprocess.Popen(["strace", "-p", tid, "-e", "trace=pwrite64", "-o", os.devnull, "-e",
                           "inject=pwrite64:delay_enter=30000"], stderr=subprocess.PIPE) as strace:
        try:
            assert b"attached" in strace.stderr.readline()
            for cnt in range(2, 12):
                via.send(0, 3, produce_body(b"slow", sent))
                if cnt % 2:
                    wait_until(lambda: os.stat(topic("slow/0")).st_size == cnt * 64000)
                    assert_eq(cnt * len(sent), stored_len("slow"), "after stat()")
                assert_eq(0, error_at(via.receive(), -22))
                assert_eq(cnt * len(sent), stored_len("slow"), "after the response")
        finally:
            strace.terminate()
    assert metric("io_thread_written_bytes_total") > 10 * len(sent)


def keep_cached(name):
    """Locks the first 2 MiB of a log in memory. The broker closes a slow client's connection if the
    kernel evicts its response."""
    with open(f"{DATA}/{name}-0/{0:020}.data", "rb") as f:
        return mmap.mmap(f.fileno(), 2 << 20, mmap.MAP_SHARED | MAP_LOCKED, mmap.PROT_READ)


def check_slow_clients():
    """More clients than threads stop reading."""
    make_topic("wide")
    stopped = [Connection(kafka.port) for _ in range(4)]
    cached = None
    for via in stopped:
        for _ in range(40):
            assert_eq(0, via.produce(b"wide", batch(VALUES)))
        cached = cached or keep_cached("wide")
        for _ in range(20):
            via.send(1, 4, fetch_body(b"wide", 0))
    wanted = Connection(kafka.port).ask(1, 4, fetch_body(b"wide", 0))[-1000000:]
    for via in stopped:
        assert all(via.receive().endswith(wanted) for _ in range(20))
    cached.close()


def check_failed_write():
    make_topic("full")
    via, sent = Connection(kafka.port), batch(VALUES)
    for _ in range(200):
        assert_eq(0, via.produce(b"full", sent))
    limit = stored_len("full") + len(sent) // 2
    expect_log("an append has failed on its I/O thread")
    allow_log("full-0|supervisor|broker")
    pid = broker.pid
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (limit, limit))
    via.send(0, 3, produce_body(b"full", sent))
    with contextlib.suppress(ConnectionError):
        assert answer_of(via.responses) is None
    wait_until(lambda: has_ended(pid))
    assert_eq(200 * 64000, len(read("full/0")), "bytes that the next process serves")
    assert_eq(0, Connection(kafka.port).produce(b"full", sent))
    assert_eq(201 * 64000, len(read("full/0")))


def check_kills(certs):
    """librdkafka produces through a crash of each broker and a restart."""
    with Cluster(*THREADS, *certs) as cluster, contextlib.ExitStack() as stack:
        cluster[1].append("cluster/control", b"create t num.partitions=3\n")
        cluster.wait_in_sync("t")
        ports = [stack.enter_context(Kafka(mount=node.mnt, direct=True)).port for node in cluster]
        failures, values = [], [b"%0999d" % n for n in range(24000)]
        producer = confluent_kafka.Producer({
            "bootstrap.servers": ",".join(f"127.0.0.1:{port}" for port in ports), "log_level": 0,
            "enable.idempotence": True, "batch.size": 65536, "reconnect.backoff.max.ms": 200})
        for n, value in enumerate(values):
            producer.produce("t", value, partition=n % 3,
                             on_delivery=lambda err, _: err and failures.append(err))
            if n % 6000 == 3000:
                assert_eq(0, producer.flush(60))
                assert any(metric("io_thread_written_bytes_total", each.mnt) for each in cluster)
            if n % 6000 == 5999:
                cluster[n // 6000 % 3 + 1].restart(kills=n < 18000)
        assert_eq((0, []), (producer.flush(60), failures))
        cluster.converge("t")
        for partition in range(3):
            assert values[partition::3] == cluster[1].read(f"topics/t/{partition}").split()


with Broker(*THREADS, *SMALL_JOURNAL) as broker, Kafka(direct=True) as kafka:
    check_slow_writes()
    check_slow_clients()
    check_failed_write()
check_kills(())
for number in NODES:
    shutil.rmtree(f"{CASE_DIR}/data{number}")
run(TOPICFS, "cert", "certs", *(f"{n}@127.0.0.1" for n in NODES), cwd=CASE_DIR)
check_kills(("--certs", CASE_DIR + "/certs"))
