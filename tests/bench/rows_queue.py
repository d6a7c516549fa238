"""Work queues: a share group next to Apache Kafka's, and HTTP and the mount next to beanstalkd with
its binlog."""
import contextlib
import functools
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time

import rows_kafka
from sides import READY_LIMIT_S, Failed, Mount

MILLION, KILLS, PROBES = 1000000, 1000, 200
BEANSTALKD = "build/beanstalkd/usr/bin/beanstalkd"


def write(path, text):
    with open(path, "ab", buffering=0) as file:
        file.write(text)


@contextlib.contextmanager
def broker(bench, *settings, options=()):
    """Yields a new broker's mount, which has the topic `jobs` and the queue `q`."""
    mount = Mount([*bench.broker_argv("queue-mnt", "queue-data"), *options],
                  bench.sub("queue-mnt"), bench.sub("queue.log"))
    bench.mounts.append(mount)
    mount.start()
    try:
        os.mkdir(f"{mount.dir}/topics/jobs")
        os.mkdir(f"{mount.dir}/groups/q")
        write(f"{mount.dir}/groups/q/config",
              "\n".join(("mode=queue", "commit=next-read", *settings, "")).encode())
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
    return json.loads(rows_kafka.output_of(rows_kafka.built_client(bench), "-seconds", 1, *options))


def through_mount(bench):
    with broker(bench) as mount:
        return drain(bench, "-mount", mount.dir, "queue16")


def through_http(bench, preexec):
    with broker(bench) as mount, subprocess.Popen(
            [bench.broker_path, "http", "--data", bench.sub("queue-data"), "--listen",
             "127.0.0.1:0"], stderr=subprocess.PIPE, text=True, preexec_fn=preexec) as gateway:
        try:
            address = re.search(r"127.0.0.1:\d+", gateway.stderr.readline())
            if not address:
                raise Failed("the HTTP gateway does not start")
            return drain(bench, "-mount", mount.dir, "-http", address[0], "queue16", "queue100")
        finally:
            gateway.terminate()


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def wait_listening(server, port):
    limit = time.monotonic() + READY_LIMIT_S
    while server.poll() is None and time.monotonic() < limit:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return
        time.sleep(0.01)
    raise Failed(f"{os.path.basename(server.args[0])} does not listen")


def by_beanstalkd(bench, preexec):
    port = free_port()
    binlog = bench.sub("binlog")
    os.mkdir(binlog)
    argv = [BEANSTALKD, "-l", "127.0.0.1", "-p", str(port), "-b", binlog]
    with subprocess.Popen(argv, preexec_fn=preexec) as server:
        try:
            wait_listening(server, port)
            return drain(bench, "-beanstalkd", f"127.0.0.1:{port}", "queue16")
        finally:
            server.kill()
            shutil.rmtree(binlog)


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


def rows(bench, preexec, Row, Metric):
    def alone(key, function, *metrics):
        return Row(key, "queue", {"topicfs": lambda: function(bench)}, metrics, rounds=1)

    shares = {name: rows_kafka.shared_arm(bench, functools.partial(kind, bench, preexec, 1),
                                          ("queue16", "queue100"))
              for name, kind in (("topicfs", rows_kafka.Topicfs), ("Kafka", rows_kafka.Kafka))}
    return [
        Row("queue-share", "queue", shares, [
            Metric("share group, single jobs, 16 workers", "queue16", "/s", under="Kafka", least=2),
            Metric("share group, 100 jobs per call", "queue100", "/s", under="Kafka")], rounds=1),
        Row("queue-rate", "queue", {"topicfs": lambda: through_http(bench, preexec),
                                    "beanstalkd": lambda: by_beanstalkd(bench, preexec),
                                    "mount": lambda: through_mount(bench)}, [
            Metric("HTTP queue, single jobs, 16 workers", "queue16", "/s", under="beanstalkd",
                   least=0.6),
            Metric("HTTP queue, 100 jobs per call", "queue100", "/s"),
            Metric("mount queue, single jobs, 16 workers", "queue16", "/s", over="mount",
                   under="beanstalkd", least=2)], rounds=3),
        alone("queue-kill", killed_workers,
              Metric("worker killed until redelivery, p99", "redelivery", "ns")),
        alone("queue-delay", delayed_records,
              Metric("1,000,000 delayed records, memory", "rss", "KiB"),
              Metric("  latest delivery of a due record", "late", "ns"))]
