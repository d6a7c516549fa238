"""Benchmarks that compare topicfs with Apache Kafka, as Kafka clients see them. They need Kafka,
which `make check-long` installs (build/kafka-java). The franz-go rows also need Go."""
import contextlib
import json
import os
import pathlib
import re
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
TOOLS = "org.apache.kafka.tools."
TOPIC = "bench"
RECORDS, SINGLES = 3000000, 20000
LIMIT_S = 600
# The JVM options of Kafka's own start script.
HEAP = ["-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]
# The client reads the CPU time of the JIT compiler's threads, so they must not exit.
FIXED_COMPILERS = "-XX:-UseDynamicNumberOfCompilerThreads"
BULK = {"small": "100 B, 1 partition", "plain": "1 KB, 16 partitions",
        "lz4": "1 KB, 16 partitions, lz4", "zstd": "1 KB, 100 partitions, zstd"}
PLAIN = ("small", "plain")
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


def java(name, *argv):
    return output_of("java", "-cp", JARS + "/*", name, *argv)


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

    workloads = (*BULK, "single1", "single16", "latency1", "latency100", "latency1000")

    def __init__(self, directory, size, certs=None):
        self.dirs = [f"{directory}{node}" for node in range(1, size + 1)]
        self.certs = certs
        self.processes, self.addresses = [], []

    def retry(self, step):
        begin, reason = time.monotonic(), None
        while all(p.poll() is None for p in self.processes) and time.monotonic() - begin < LIMIT_S:
            try:
                return step()
            except Failed as why:
                reason = why
        raise Failed(f"the server does not start: {reason}")

    def wait_ready(self):
        options = ["--command-config", self.certs / "client"] if self.certs else []
        self.retry(lambda: java(TOOLS + "TopicCommand", "--bootstrap-server", self.addresses[0],
                                "--create", "--topic", TOPIC, "--if-not-exists",
                                "--replication-factor", len(self.dirs), *options))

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
        return json.loads(output_of(client, "-brokers", ",".join(self.addresses), "-replicas",
                                    len(self.dirs), "-seconds", seconds, "-pids",
                                    ",".join(map(str, self.pids())), *options,
                                    *(workloads or self.workloads)))

    def produce(self, cnt, *settings):
        """Returns records per second."""
        said = java(TOOLS + "ProducerPerformance", "--topic", TOPIC, "--num-records", cnt,
                    "--record-size", 100, "--throughput", -1, "--producer-props",
                    "bootstrap.servers=" + self.addresses[0], *settings)
        return float(re.findall(r"([\d.]+) records/sec", said)[-1])

    def consume(self, cnt):
        """Returns records per second, excluding the time that the group takes to rebalance."""
        said = java(TOOLS + "ConsumerPerformance", "--bootstrap-server", self.addresses[0],
                    "--topic", TOPIC, "--messages", cnt)
        return float(said.splitlines()[-1].split(",")[-1])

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
    """`topicfs broker --kafka`, without a mount. `program` can be bench.previous_path."""

    def __init__(self, bench, preexec, size, certs=None, settings=(), program=None):
        program = program or bench.broker_path
        super().__init__(bench.sub("kafka-topicfs"), size, certs)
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
                 "--set", "trash.retention.ms=0",
                 *(word for setting in settings for word in ("--set", setting)),
                 *(cluster if size > 1 else [])], preexec))
        if certs:
            self.retry(lambda: output_of(program, "file", self.dirs[0], "write", "cluster/users",
                                         input=f"{USER} password={PASSWORD}\n"))
        self.wait_ready()


class Kafka(Server):
    """Apache Kafka on the same disk."""

    def __init__(self, bench, preexec, size, certs=None, settings=(), host="127.0.0.1"):
        super().__init__(bench.sub("kafka-apache"), size, certs)
        secure = {"settings": SECURE_BROKER.format(certs=certs, user=USER, password=PASSWORD,
                                                   prefix="listener.name.plaintext.scram-sha-256."),
                  "format_options": ["--add-scram",
                                     f"SCRAM-SHA-256=[name={USER},password={PASSWORD}]"]}
        how = secure if certs else {"settings": ""}
        how["settings"] += "\n".join(settings)
        self.processes, self.addresses = zip(
            *apache.start_cluster(self.dirs, JARS, *HEAP, FIXED_COMPILERS, preexec=preexec,
                                  host=host, **how), strict=True)
        self.wait_ready()


class Baseline(Server):
    """The no-op server in kafka_client/baseline.go, which shows the limit of the client."""

    workloads = (*BULK, "single1", "single16")

    def __init__(self, bench, preexec, size):
        super().__init__(bench.sub("kafka-baseline"), size)
        process = subprocess.Popen([built_client(bench), "-baseline"], stdin=subprocess.DEVNULL,
                                   stdout=subprocess.PIPE, text=True, preexec_fn=preexec)
        self.processes, self.addresses = [process], [process.stdout.readline().strip()]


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


def franz_go_metrics(Metric, prefix, has_baseline):
    def against_kafka(title, key, unit, **target):
        return Metric(prefix + title, key, unit, under="Kafka", **target)

    def rate(title, key, least):
        limit = Metric("  the no-op baseline's ratio", key, "/s", over="baseline", under="Kafka")
        return [against_kafka(title, key, "/s", least=least), *([limit] if has_baseline else [])]

    metrics = []
    for key, title in BULK.items():
        for way in WAYS:
            metrics += rate(f"{way} {title}", f"{way}_{key}", 1.3 if key in PLAIN else 1)
    for n in (1, 16):
        metrics += rate(f"one record per call, {n} clients", f"single{n}", 2)
    for n in (1, 100, 1000):
        metrics += [against_kafka(f"end-to-end p50, {n} partitions", f"latency{n}", "ns", most=0.5),
                    Metric("  server CPU per record", f"latency{n}_cpu", "ns"),
                    Metric("  client CPU per record", f"latency{n}_client_cpu", "ns")]
    metrics += [Metric(f"{prefix}  {n} partitions / 1 partition", f"growth{n}", "", limit=1.5)
                for n in (100, 1000)]
    return metrics + [
        against_kafka("server CPU per 1 KB record, produce", "produce_plain_cpu", "ns", most=0.5),
        against_kafka("server CPU per 1 KB record, consume", "consume_plain_cpu", "ns", most=1)]


def rows(bench, preexec, Row, Metric):
    def franz_go(kind, size, *workloads):
        client = built_client(bench)
        with kind(bench, preexec, size) as server:
            server.franz_go(client, 2, workloads)  # warms up the JVM and the page cache
            run = server.franz_go(client, 2, workloads)
        return run | {f"growth{n}": run[f"latency{n}"] / run["latency1"] for n in (100, 1000)
                      if "latency1" in run}

    def server_limit():
        run = franz_go(Topicfs, 1, "small", "encoded")
        return run | {f"{way}_share": run[f"{way}_small"] / run[f"{way}_encoded"] for way in WAYS}

    def batches(kind):
        with kind(bench, preexec, 1) as server:
            return {"produce": server.produce(RECORDS, "batch.size=65536", "linger.ms=5"),
                    "consume": server.consume(RECORDS)}

    def singles(kind):
        with kind(bench, preexec, 1) as server:
            return {"singles": server.produce(SINGLES, "batch.size=1", "linger.ms=0")}

    def waiting():
        with Topicfs(bench, preexec, 1) as server:
            return waiting_fetches(server, waiting_cnt)

    def arms(run, *args):
        return {"topicfs": lambda: run(Topicfs, *args), "Kafka": lambda: run(Kafka, *args)}

    if not os.path.isdir(JARS):
        return []
    # The gateway needs two descriptors for each connection.
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    waiting_cnt = min(WAITING, (limit - 200) // 2)
    with_go = [
        Row("kafka-one", "kafka", arms(franz_go, 1) | {"baseline": lambda: franz_go(Baseline, 1)},
            franz_go_metrics(Metric, "", True), rounds=3),
        Row("kafka-limit", "kafka", {"topicfs": server_limit}, [
            metric for way in WAYS for metric in (
                Metric(f"{way} 100 B, no client work per record", f"{way}_encoded", "/s"),
                Metric("  franz-go's share of that rate", f"{way}_share", ""))], rounds=3),
        Row("kafka-three", "kafka", arms(franz_go, 3),
            franz_go_metrics(Metric, "3 brokers: ", False), rounds=1)]
    return (with_go if shutil.which("go") else []) + [
        Row("kafka-waiting", "kafka", {"topicfs": waiting}, [
            Metric(f"{waiting_cnt:,} waiting fetches, RSS", "rss", "KiB", limit=150 * 1024),
            Metric("  idle CPU, % of a core", "idle", "", limit=5)], rounds=1),
        Row("kafka-batches", "kafka", arms(batches), [
            Metric("Java producer, batches of 64 KiB", "produce", "/s", under="Kafka", least=1.5),
            Metric("Java consumer", "consume", "/s", under="Kafka", least=2)], rounds=1),
        Row("kafka-singles", "kafka", arms(singles), [
            Metric("Java producer, single records", "singles", "/s", under="Kafka", least=2)],
            rounds=1)]
