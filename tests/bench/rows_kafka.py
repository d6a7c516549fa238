"""Benchmarks that compare `topicfs kafka` with Apache Kafka, using Kafka's own performance tools.
They are available after `make check-long` has installed the tools (build/kafka-java)."""
import contextlib
import os
import re
import shutil
import subprocess
import time

from sides import Failed  # this import also makes tests/lib importable
import apache

JARS = "build/kafka-java"
TOOLS = "org.apache.kafka.tools."
RECORDS, SINGLES = 3000000, 20000
LIMIT_S = 300
# The JVM options of Kafka's own start script.
HEAP = ["-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]


def java(name, *argv, **how):
    return subprocess.run(["java", "-cp", JARS + "/*", name, *map(str, argv)],
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
                          timeout=LIMIT_S, check=True, **how).stdout


class Server:
    """A server with one topic that listens at self.address for one run."""

    topic, process, address = "bench", None, None

    def produce(self, cnt, *settings):
        """Returns records per second."""
        said = java(TOOLS + "ProducerPerformance", "--topic", self.topic, "--num-records", cnt,
                    "--record-size", 100, "--throughput", -1, "--producer-props",
                    "bootstrap.servers=" + self.address, *settings)
        return float(re.findall(r"([\d.]+) records/sec", said)[-1])

    def consume(self, cnt):
        """Returns records per second, excluding the time that the group takes to rebalance."""
        said = java(TOOLS + "ConsumerPerformance", "--bootstrap-server", self.address, "--topic",
                    self.topic, "--messages", cnt)
        return float(said.splitlines()[-1].split(",")[-1])

    def __enter__(self):
        return self

    def __exit__(self, *why):
        self.process.terminate()
        self.process.wait()


class Topicfs(Server):
    """`topicfs kafka` on the broker's mount."""

    def __init__(self, bench, preexec):
        side = bench.sides["topicfs"]
        side.check()
        self.side, self.pattern = side, side.fresh()
        self.topic = os.path.basename(os.path.dirname(self.pattern))
        self.process = subprocess.Popen(
            [bench.broker_path, "kafka", "--mount", side.mount.dir, "--listen", "127.0.0.1:0"],
            stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, preexec_fn=preexec)
        self.address = self.process.stderr.readline().split()[-1]

    def __exit__(self, *why):
        super().__exit__(*why)
        self.process.stderr.close()
        self.side.drop(self.pattern)


class Kafka(Server):
    """A single Apache Kafka broker on the same disk."""

    def __init__(self, bench, preexec):
        self.dir = bench.sub("kafka")
        self.process, self.address = apache.start(self.dir, JARS, *HEAP, preexec=preexec)
        begin = time.monotonic()
        while not self._has_topic():
            if self.process.poll() is not None or time.monotonic() - begin > LIMIT_S:
                raise Failed("Kafka does not start")

    def _has_topic(self):
        """Kafka's tool waits for the server to start, so no separate wait is needed."""
        with contextlib.suppress(subprocess.CalledProcessError):
            java(TOOLS + "TopicCommand", "--bootstrap-server", self.address, "--create", "--topic",
                 self.topic, "--if-not-exists")
            return True
        return False

    def __exit__(self, *why):
        super().__exit__(*why)
        shutil.rmtree(self.dir)


def rows(bench, preexec, Row, Metric):
    def batches(kind):
        with kind(bench, preexec) as server:
            return {"produce": server.produce(RECORDS, "batch.size=65536", "linger.ms=5"),
                    "consume": server.consume(RECORDS)}

    def singles(kind):
        with kind(bench, preexec) as server:
            return {"singles": server.produce(SINGLES, "batch.size=1", "linger.ms=0")}

    def arms(run):
        return {"topicfs": lambda: run(Topicfs), "Kafka": lambda: run(Kafka)}

    if not os.path.isdir(JARS):
        return []
    return [Row("kafka-batches", "kafka", arms(batches), [
                Metric("Java producer, batches of 64 KiB", "produce", "/s", under="Kafka",
                       least=1.5),
                Metric("Java consumer", "consume", "/s", under="Kafka", least=2)], rounds=1),
            Row("kafka-singles", "kafka", arms(singles), [
                Metric("Java producer, single records", "singles", "/s", under="Kafka", least=2)],
                rounds=1)]
