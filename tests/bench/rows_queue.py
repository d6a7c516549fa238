"""Work queues, alongside beanstalkd with its binlog and a share group on Apache Kafka."""
import base64
import contextlib
import json
import os
import select
import shutil
import signal
import socket
import subprocess
import time

import rows_kafka
from sides import Failed, Mount

MILLION, KILLS, PROBES = 1000000, 1000, 200
IDEAL_RATE = 64 / 0.010
WAIT_S = 60
BEANSTALKD = "build/beanstalkd/usr/bin/beanstalkd"


def write(path, text):
    with open(path, "ab", buffering=0) as file:
        file.write(text)


@contextlib.contextmanager
def broker(bench, *settings):
    """Yields a new broker's mount, which has the topic `jobs` and the queue `q`."""
    mount = Mount(bench.broker_argv("queue-mnt", "queue-data"), bench.sub("queue-mnt"),
                  bench.sub("queue.log"))
    bench.mounts.append(mount)
    mount.start()
    try:
        os.mkdir(f"{mount.dir}/topics/jobs")
        os.mkdir(f"{mount.dir}/groups/q")
        write(f"{mount.dir}/groups/q/config", "\n".join(("mode=queue", *settings)).encode())
        yield mount
    except OSError as why:
        raise Failed(str(why)) from why
    finally:
        mount.stop()
        bench.mounts.remove(mount)
        shutil.rmtree(bench.sub("queue-data"))


def stream(mount):
    return open(f"{mount.dir}/groups/q/topics/jobs", "rb", buffering=0)


def drain(bench, *options):
    return json.loads(rows_kafka.output_of(rows_kafka.built_client(bench), "-seconds", 2, *options))


def through_mount(bench):
    with broker(bench) as mount:
        run = drain(bench, "-mount", mount.dir, "queue1", "queue16", "queue100", "queueSleep")
    return run | {"ideal": 100 * run["queueSleep"] / IDEAL_RATE}


def by_beanstalkd(bench, preexec):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    binlog = bench.sub("binlog")
    os.mkdir(binlog)
    argv = [BEANSTALKD, "-l", "127.0.0.1", "-p", str(port), "-b", binlog]
    with subprocess.Popen(argv, preexec_fn=preexec) as server:
        try:
            while server.poll() is None:
                with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                    break
                time.sleep(0.01)
            return drain(bench, "-beanstalkd", f"127.0.0.1:{port}", "queue1", "queue16")
        finally:
            server.kill()
            shutil.rmtree(binlog)


def by_kafka(bench, preexec):
    client = rows_kafka.built_client(bench)
    with rows_kafka.Kafka(bench, preexec, 1) as server:
        server.franz_go(client, 4, ("queue16", "queue100"))  # warms up the JVM
        return server.franz_go(client, 2, ("queue1", "queue16", "queue100"))


def hand_over(mount, survivor):
    """Returns the time from killing a record's worker until the survivor has the record."""
    write(f"{mount.dir}/topics/jobs/0", b"job\n")
    has_job, tell = os.pipe()
    pid = os.fork()
    if not pid:
        try:
            os.close(survivor.fileno())
            with stream(mount) as victim:
                os.write(tell, victim.read(4096))
                signal.pause()
        finally:
            os._exit(1)
    os.close(tell)
    os.read(has_job, 4096)
    os.close(has_job)
    begin = time.perf_counter_ns()
    os.kill(pid, signal.SIGKILL)
    survivor.read(4096)
    elapsed = time.perf_counter_ns() - begin
    os.waitpid(pid, 0)
    return elapsed


def killed_workers(bench):
    with broker(bench, "redelivery.backoff.ms=0") as mount, stream(mount) as survivor:
        times = sorted(hand_over(mount, survivor) for _ in range(KILLS))
    return {"redelivery": times[KILLS * 99 // 100]}


def delayed_records(bench):
    """A million records are due at a thousand different times, and a few others are due soon."""
    with broker(bench) as mount, stream(mount) as worker:
        after, before_kib, late_ns = f"{mount.dir}/topics/jobs/after", mount.rss_kib(), 0
        for i in range(1000):
            write(f"{after}/{3600 + i * 7919 % 1000}s", (b"x" * 99 + b"\n") * (MILLION // 1000))
        write(f"{after}/0s", b"first\n")
        worker.read(4096)
        for _ in range(PROBES):
            due_ns = time.time_ns() + 10000000
            write(f"{after}/10ms", b"soon\n")
            worker.read(4096)
            late_ns = max(late_ns, time.time_ns() - due_ns)
        return {"rss": mount.rss_kib() - before_kib, "late": late_ns}


def stuck_record(bench):
    """Sums the newest key and value of each key in __consumer_offsets."""
    with broker(bench, "max.poll.records=1000") as mount, stream(mount) as stuck:
        write(f"{mount.dir}/topics/jobs/0", b"stuck\n")
        stuck.read(4096)
        for _ in range(MILLION // 100000):
            write(f"{mount.dir}/topics/jobs/0", b"job\n" * 100000)
        with stream(mount) as worker:
            left = MILLION
            while left and select.select([worker], [], [], WAIT_S)[0]:
                left -= worker.read(65536).count(b"\n")
            os.set_blocking(worker.fileno(), False)
            worker.read(4096)
        with open(f"{mount.dir}/groups/q/lag", encoding="ascii") as lag:
            if lag.readlines()[1].split()[4] != "1":
                raise Failed("more than one record is left")
        with open(f"{mount.dir}/topics/__consumer_offsets/all@earliest..latest.json", "rb") as log:
            newest = {bytes_of(r, "key"): len(bytes_of(r, "value")) for r in map(json.loads, log)}
    return {"state": sum(len(key) + size for key, size in newest.items() if size) / 1024}


def bytes_of(record, field):
    return base64.b64decode(record.get(f"{field}_base64", "")) or (record.get(field) or "").encode()


def rows(bench, preexec, Row, Metric):
    def alone(key, function, *metrics):
        return Row(key, "queue", {"topicfs": lambda: function(bench)}, metrics, rounds=1)

    peers = {"beanstalkd": lambda: by_beanstalkd(bench, preexec)}
    if os.path.isdir(rows_kafka.JARS):
        peers["Kafka"] = lambda: by_kafka(bench, preexec)
    rates = [Metric(f"one job per call, {n} workers", f"queue{n}", "/s", under=peer, least=2)
             for n in (1, 16) for peer in peers]
    if "Kafka" in peers:
        rates.append(Metric("100 jobs per read", "queue100", "/s", under="Kafka", least=2))
    rates.append(Metric("64 workers, 10 ms jobs: % of the ideal rate", "ideal", "", floor=90))
    drained = Row("queue-rate", "queue", {"topicfs": lambda: through_mount(bench), **peers}, rates,
                  rounds=3)
    return ([drained] if shutil.which("go") else []) + [
        alone("queue-kill", killed_workers,
              Metric("worker killed until redelivery, p99", "redelivery", "ns", limit=10e6)),
        alone("queue-delay", delayed_records,
              Metric("1,000,000 delayed records, memory", "rss", "KiB", limit=64 * 1024),
              Metric("  latest delivery of a due record", "late", "ns", limit=50e6)),
        alone("queue-stuck", stuck_record,
              Metric("state with one stuck record of 1,000,001, KiB", "state", "", limit=4))]
