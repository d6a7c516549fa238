"""For cases that run Java programs against three brokers, each with its own Kafka gateway."""

import contextlib
import os
import subprocess
from collections.abc import Callable, Iterator

from clients import Kafka
from t import CASE_DIR, assert_eq, fail, run, wait_until
from three import NODES, Cluster

SOURCE = os.environ["SOURCE"]
# These options halve the startup time of a short run.
JAVA = ("java", "-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")


class KafkaCluster:
    def __init__(self, cluster: Cluster, gateways: dict[int, Kafka]) -> None:
        self.cluster, self.gateways = cluster, gateways
        self.servers = ",".join(k.address for k in gateways.values())

    def create(self, name: str, partitions: int = 1) -> None:
        line = f"create {name} num.partitions={partitions}\n"
        self.cluster[1].append("cluster/control", line.encode())
        self.cluster.wait_in_sync(name)

    def lines(self, name: str) -> list[str]:
        """The sorted values of a topic."""
        node = next(n for n in self.cluster if n.process.poll() is None)
        return sorted(node.read(f"topics/{name}/all").decode().splitlines())

    def tool(self, name: str, *argv: str, status: int = 0) -> str:
        """Runs one of Kafka's tools. SERVERS in its arguments stands for the gateways."""
        words = [self.servers if word == "SERVERS" else word for word in argv]
        return str(run(*JAVA, "-cp", SOURCE + "/build/kafka-java/*",
                       "org.apache.kafka.tools." + name, *words, status=status, cwd=CASE_DIR,
                       limit_s=120).decode())


@contextlib.contextmanager
def kafka_cluster(*options: str) -> Iterator[KafkaCluster]:
    with Cluster(*options) as cluster, contextlib.ExitStack() as stack:
        gateways = {n: stack.enter_context(Kafka(mount=cluster[n].mnt)) for n in NODES}
        wait_until(lambda: all(node.read("cluster/brokers").count(b" kafka=") == len(NODES)
                               for node in cluster), 30, "the gateways know each other")
        yield KafkaCluster(cluster, gateways)


def compile_program(name: str, jars: str) -> None:
    """Compiles tests/mount/kafka/NAME.java into the case's directory."""
    run("javac", "-proc:none", "-d", CASE_DIR, "-cp", f"{SOURCE}/build/{jars}/*",
        f"{SOURCE}/tests/mount/kafka/{name}.java", cwd=CASE_DIR, limit_s=120)


class Program:
    """A Java program with the jars of build/JARS. Its output and its log go to CASE_DIR/NAME.out.
    It is killed at the end of its `with`."""

    def __init__(self, name: str, jars: str, *argv: str) -> None:
        self.path = f"{CASE_DIR}/{name}.out"
        with open(self.path, "wb") as out:
            self.process = subprocess.Popen(
                [*self.command(jars), *argv],
                stdin=subprocess.PIPE, stdout=out, stderr=out, cwd=CASE_DIR)

    def command(self, jars: str) -> list[str]:
        return [*JAVA, "-Djava.io.tmpdir=.", "-cp", f"{SOURCE}/build/{jars}/*:."]

    def output(self) -> str:
        with open(self.path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def failure(self) -> str:
        causes = [line for line in self.output().splitlines() if "Exception" in line]
        return "\n".join([*causes[:20], self.output()[-3000:]])

    def wait_for(self, condition: Callable[[], object], what: str) -> None:
        def is_met() -> object:
            if self.process.poll() is not None:
                fail(f"the program exited before {what}: {self.failure()}")
            return condition()
        wait_until(is_met, 120, what)

    def finish(self) -> str:
        """Closes its stdin, waits until it has succeeded, and returns its output."""
        self.process.communicate(timeout=180)
        assert_eq(0, self.process.returncode, self.failure())
        return self.output()

    def __enter__(self) -> "Program":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
