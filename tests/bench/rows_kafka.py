"""Benchmarks that compare topicfs with Apache Kafka, as the franz-go client sees them. `make bench`
installs Kafka (build/kafka-java) and Go."""
import contextlib
import functools
import glob
import itertools
import json
import os
import pathlib
import resource
import select
import shutil
import socket
import struct
import subprocess
import time

from sides import Failed  # this import also makes tests/lib importable
import apache

JARS = "build/kafka-java"
TOPIC = "bench"
LIMIT_S = 600
# Memory is compared with the smallest heap that carries the load. That heap slows Kafka down, so
# the other rows use the heap of its start script.
SMALLEST_HEAP_MB, HEAP_MB = int(os.environ.get("KAFKA_HEAP_MB", "256")), 1024
# The client reads the CPU time of the JIT compiler's threads, so they must not exit.
FIXED_COMPILERS = "-XX:-UseDynamicNumberOfCompilerThreads"
BULK = {"small": "100 B, 1 partition", "plain": "1 KB, 16 partitions",
        "zstd": "1 KB, 100 partitions, zstd"}
WORKLOADS = (*BULK, "single16", "latency100")
PASS_S, JVM_WARM_UP_PASSES = 1.5, 2
SERIALS = itertools.count()  # several servers can run at once
WAYS = ("produce", "consume")
WAITING, IDLE_S = 10000, 10
USER, PASSWORD = "bench", "bench-password"
SECURE_COMMON = """ssl.truststore.type=PEM
ssl.truststore.location={certs}/ca.pem
{prefix}sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
    username="{user}" password="{password}";
"""
SECURE_CLIENT = SECURE_COMMON + "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\n"
# PLAINTEXT is only the listener's name. The cipher is the one that franz-go and topicfs agree on.
SECURE_BROKER = SECURE_COMMON + """ssl.keystore.type=PEM
ssl.keystore.location={certs}/keystore
ssl.cipher.suites=TLS_AES_128_GCM_SHA256
listener.security.protocol.map=PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-256
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256
"""


def output_of(*argv, **how):
    done = subprocess.run([*map(str, argv)], capture_output=True, text=True, timeout=LIMIT_S,
                          check=False, **how)
    if done.returncode:
        raise Failed(f"{os.path.basename(argv[0])}: {done.stderr.strip()[-200:]}")
    return done.stdout


def spawn(argv, preexec):
    return subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                            stderr=subprocess.DEVNULL, preexec_fn=preexec)


def jvm_options(heap_mb=HEAP_MB):
    """Those of Kafka's start script. In addition, a JVM whose heap is full exits."""
    return [f"-Xms{heap_mb}M", f"-Xmx{heap_mb}M", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
            "-XX:+ExitOnOutOfMemoryError"]


def certificates(bench):
    """Returns a directory with the certificates of three brokers, and Kafka's files for them."""
    certs = pathlib.Path(bench.sub("kafka-certs"))
    if not certs.exists():
        output_of(bench.broker_path, "cert", certs,
                  *(f"{name}@127.0.0.1" for name in (1, 2, 3, "gateway")))
        (certs / "keystore").write_text(output_of("openssl", "pkey", "-in", certs / "gateway.key") +
                                        (certs / "gateway.pem").read_text())
        (certs / "client").write_text(
            SECURE_CLIENT.format(certs=certs, prefix="", user=USER, password=PASSWORD))
    return certs


def family(process):
    """Returns the pids of a process and its children, which are a topicfs supervisor's broker and
    gateway."""
    with open(f"/proc/{process.pid}/task/{process.pid}/children", encoding="ascii") as children:
        return [process.pid, *map(int, children.read().split())]


class Server:
    """A cluster with the topic TOPIC, for one run. With `certs`, clients use TLS and SCRAM, and
    replication uses TLS."""

    def __init__(self, bench, name, size, certs=None):
        serial = next(SERIALS)
        self.dirs = [bench.sub(f"{name}{serial}-{node}") for node in range(1, size + 1)]
        self.client, self.certs = built_client(bench), certs
        self.processes, self.addresses = [], []

    def retry(self, step):
        begin, reason = time.monotonic(), None
        while all(p.poll() is None for p in self.processes) and time.monotonic() - begin < LIMIT_S:
            try:
                return step()
            except Failed as why:
                reason = why
                time.sleep(0.1)
        self.__exit__()
        raise Failed(f"the server does not start: {reason}")

    def wait_ready(self):
        self.retry(lambda: self.franz_go(self.client, 0, ("-topic", TOPIC, "ready")))

    def respawn(self, index, preexec):
        """Shuts down a broker, and starts it again."""
        old = self.processes[index]
        old.terminate()
        old.wait()
        self.processes = [spawn(old.args, preexec) if p is old else p for p in self.processes]

    def restart(self, preexec):
        """Restarts a single broker, and waits for it."""
        self.respawn(0, preexec)
        self.wait_ready()

    def pids(self):
        return [pid for process in self.processes for pid in family(process)]

    def franz_go(self, client, seconds, workloads):
        options = ["-ca", self.certs / "ca.pem", f"-login={USER}:{PASSWORD}"] if self.certs else []
        argv = [client, "-brokers", ",".join(self.addresses), "-replicas", min(len(self.dirs), 3),
                "-seconds", seconds, "-pids", ",".join(map(str, self.pids())), *options, *workloads]
        with subprocess.Popen([*map(str, argv)], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True) as process:
            # The client would retry forever if a broker has exited.
            for _ in range(LIMIT_S):
                with contextlib.suppress(subprocess.TimeoutExpired):
                    out, err = process.communicate(timeout=1)
                    if process.returncode:
                        raise Failed(f"kafka_client: {err.strip()[-200:]}")
                    return json.loads(out)
                if any(broker.poll() is not None for broker in self.processes):
                    process.kill()
                    raise Failed("a broker has exited")
            process.kill()
        raise Failed(f"kafka_client has not ended after {LIMIT_S} s")

    def disk_bytes(self, topic):
        """Both servers preallocate files in the active segment. That space is not counted."""
        files = [os.stat(path) for data in self.dirs
                 for path in glob.glob(f"{data}/**/{topic}-*/*", recursive=True)]
        return sum(min(file.st_size, file.st_blocks * 512) for file in files)

    def resident_kib(self):
        """Of the largest broker, with its supervisor and gateway."""
        return max(usage(family(process))[1] for process in self.processes)

    def __enter__(self):
        return self

    def __exit__(self, *why):
        # A Kafka broker that has lost its quorum takes minutes to shut down.
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()
        for directory in self.dirs:
            shutil.rmtree(directory, ignore_errors=True)


class Topicfs(Server):
    """`topicfs broker --kafka`, without a mount."""

    def __init__(self, bench, preexec, size, certs=None, settings=()):
        program = bench.broker_path
        super().__init__(bench, "kafka-topicfs", size, certs)
        secure = ["--users", "--tls-cert", certs / "gateway.pem", "--tls-key",
                  certs / "gateway.key"] if certs else []
        with contextlib.ExitStack() as stack:
            places = [["127.0.0.1:%d" % stack.enter_context(socket.create_server(("127.0.0.1", 0)))
                       .getsockname()[1] for _ in range(2)] for _ in self.dirs]
        voters = ",".join(f"{i + 1}@{listen}" for i, (listen, _) in enumerate(places))
        for i, (listen, kafka) in enumerate(places):
            cluster = ["--node", str(i + 1), "--listen", listen, "--cluster", voters,
                       *(["--certs", certs] if certs else [])]
            self.addresses.append(kafka)
            self.processes.append(spawn(
                [program, "broker", "--data", self.dirs[i], "--kafka", kafka, *secure,
                 *bench.options(),
                 *(word for setting in settings for word in ("--set", setting)),
                 *(cluster if size > 1 else [])], preexec))
        if certs:
            self.retry(lambda: output_of(program, "file", self.dirs[0], "write", "cluster/users",
                                         input=f"{USER} password={PASSWORD}\n"))
        self.wait_ready()


class Kafka(Server):
    """Apache Kafka on the same disk."""

    def __init__(self, bench, preexec, size, certs=None, settings=(), host="127.0.0.1",
                 heap_mb=HEAP_MB):
        super().__init__(bench, "kafka-apache", size, certs)
        secure = {"settings": SECURE_BROKER.format(certs=certs, user=USER, password=PASSWORD,
                                                   prefix="listener.name.plaintext.scram-sha-256."),
                  "format_options": ["--add-scram",
                                     f"SCRAM-SHA-256=[name={USER},password={PASSWORD}]"]}
        how = secure if certs else {"settings": ""}
        # Kafka would otherwise delete a topic's files a minute later, during another measurement.
        how["settings"] += "\n".join(("log.segment.delete.delay.ms=0", *settings))
        self.processes, self.addresses = zip(
            *apache.start_cluster(self.dirs, JARS, *jvm_options(heap_mb), FIXED_COMPILERS,
                                  preexec=preexec, host=host, **how), strict=True)
        self.wait_ready()


@functools.cache
def built_client(bench):
    path = os.path.join(bench.build, "tests", "bench", "kafka_client")
    output_of("go", "build", "-buildvcs=false", "-o", path, ".",
              cwd=os.path.join(os.path.dirname(os.path.abspath(__file__)), "kafka_client"))
    return path


def usage(pids):
    """Returns the CPU seconds and the resident KiB of these processes."""
    seconds = kib = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat", encoding="ascii") as stat:
            fields = stat.read().rsplit(")", 1)[1].split()
        seconds += (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
        kib += int(fields[21]) * resource.getpagesize() // 1024
    return seconds, kib


def waiting_fetches(server, cnt):
    """Opens cnt connections. On each, one Fetch is answered and the next one waits."""
    host, port = server.addresses[0].split(":")
    name = struct.pack(">h", len(TOPIC)) + TOPIC.encode()

    def fetch(wait_ms):
        body = (struct.pack(">hhihiiiibi", 1, 4, 1, 0, -1, wait_ms, 1, 1 << 20, 0, 1) + name +
                struct.pack(">iiqi", 1, 0, 0, 1 << 20))
        return struct.pack(">i", len(body)) + body

    with contextlib.ExitStack() as stack:
        poller = select.poll()
        for _ in range(cnt):
            client = stack.enter_context(socket.create_connection((host, int(port)), LIMIT_S))
            client.sendall(fetch(0) + fetch(LIMIT_S * 1000))
            if not client.recv(4096):
                raise Failed("a connection was closed")
            poller.register(client, select.POLLIN)
        before, _ = usage(server.pids())
        if poller.poll(IDLE_S * 1000):
            raise Failed("a fetch did not wait")
        after, kib = usage(server.pids())
    return {"rss": kib, "idle": (after - before) / IDLE_S * 100}


def warmed(start, workloads):
    """Starts a server, and warms up the page cache and the JVM."""
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(start())
        for _ in range(JVM_WARM_UP_PASSES if isinstance(server, Kafka) else 1):
            server.franz_go(server.client, PASS_S, workloads)
        stack.pop_all()
    return server


def shared_arm(bench, start, workloads):
    """Returns an arm whose rounds all use one warm server."""
    def run():
        server = bench.shared(start, lambda: warmed(start, workloads))
        return server.franz_go(server.client, PASS_S, workloads)
    return run


def one_broker_row(bench, preexec, Row, Metric):
    def metric(title, key, unit, **target):
        return Metric(title, key, unit, under="Kafka", **target)

    least = {"produce_plain": 1.3, "consume_plain": 1.2, "consume_zstd": 1}
    arms = {name: shared_arm(bench, functools.partial(kind, bench, preexec, 1), WORKLOADS)
            for name, kind in (("topicfs", Topicfs), ("Kafka", Kafka))}
    return Row("kafka-one", "kafka", arms, [
        *(metric(f"{way} {title}", f"{way}_{key}", "/s", least=least.get(f"{way}_{key}"))
          for key, title in BULK.items() for way in WAYS),
        metric("one record per call, 16 clients", "single16", "/s", least=2),
        metric("end-to-end p50, 100 partitions", "latency100", "ns", most=0.5),
        metric("CPU per 1 KB record, produce", "produce_plain_warm_cpu", "ns"),
        metric("CPU per 1 KB record, consume", "consume_plain_warm_cpu", "ns", most=0.6),
        metric("  a second consumer", "reread_plain_warm_cpu", "ns")], rounds=3)


def three_brokers_row(bench, preexec, Row, Metric):
    def run(kind):
        workloads = ("plain", "latency100")
        with warmed(lambda: kind(bench, preexec, 3), workloads) as server:
            return (server.franz_go(server.client, PASS_S, (*workloads, "fill")) |
                    {"disk": server.disk_bytes("stored")})

    def starved(title, key, unit, **target):
        return Metric("3 brokers: " + title, key, unit, under="Kafka", is_starved=True, **target)

    arms = {"topicfs": lambda: run(Topicfs), "Kafka": lambda: run(Kafka)}
    return Row("kafka-three", "kafka", arms, [
        starved("produce 1 KB", "produce_plain", "/s", least=1.3),
        starved("consume 1 KB", "consume_plain", "/s"),
        starved("end-to-end p50, 100 partitions", "latency100", "ns"),
        Metric("3 brokers: network, zstd", "fill_network", "MB", under="Kafka"),
        Metric("3 brokers: disk, zstd", "disk", "MB", under="Kafka", most=1.1)], rounds=1)


def memory_row(bench, preexec, Row, Metric):
    def run(kind, **how):
        with kind(bench, preexec, 1, **how) as server:
            server.franz_go(server.client, PASS_S, WORKLOADS)
            return {"rss": server.resident_kib()}

    arms = {"topicfs": lambda: run(Topicfs), "Kafka": lambda: run(Kafka, heap_mb=SMALLEST_HEAP_MB)}
    return Row("kafka-memory", "defaults", arms, [
        Metric(f"memory after the load; Kafka's heap: {SMALLEST_HEAP_MB} MiB", "rss", "KiB",
               under="Kafka", limit=100 * 1024)], rounds=1)


def rows(bench, preexec, Row, Metric):
    def waiting():
        with Topicfs(bench, preexec, 1) as server:
            return waiting_fetches(server, waiting_cnt)

    # The gateway needs two descriptors for each connection.
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    waiting_cnt = min(WAITING, (limit - 200) // 2)
    encoded = shared_arm(bench, lambda: Topicfs(bench, preexec, 1), ["encoded"])
    return [
        *(row(bench, preexec, Row, Metric)
          for row in (one_broker_row, memory_row, three_brokers_row)),
        Row("kafka-limit", "kafka", {"topicfs": encoded}, [
            Metric(f"{way} 100 B, no client work per record", f"{way}_encoded", "/s")
            for way in WAYS], rounds=3),
        Row("kafka-waiting", "kafka", {"topicfs": waiting}, [
            Metric(f"{waiting_cnt:,} waiting fetches, RSS", "rss", "KiB"),
            Metric("  idle CPU, % of a core", "idle", "")], rounds=1)]
