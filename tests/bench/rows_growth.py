"""The growth of costs: each job of the file `jobs` on two brokers, one of which has ten times as
much of everything.

A figure is the CPU time of all topicfs processes for one unit of the job, such as a record or a
call. It should be the same on both brokers. Run as a program, this file makes a request of Kafka's
admin client."""
import contextlib
import dataclasses
import functools
import os
import pathlib
import resource
import shutil
import sys
import time

import rows_queue
from sides import MOUNTS, Failed, Mount, call

LIMIT_S = 120
REST_S, REST_TRIES = 0.5, 60
SCALES = {"a tenth": 1, "topicfs": 10}
TOKEN = "benchmark"
# An index or a processor's cache may add this much to the cost of a unit.
GROWTH_MAX = 2


@dataclasses.dataclass
class Job:
    interface: str
    title: str
    units: str  # a number, followed by N if the larger broker has ten times as many
    script: str
    most: float = GROWTH_MAX

    @property
    def key(self):
        return f"{self.interface}: {self.title}"


def read_jobs():
    """Returns the script that fills a broker, and the jobs."""
    text = pathlib.Path(__file__).with_name("jobs").read_text(encoding="utf-8")
    setup, *sections = text.split("\n#: ")
    jobs = []
    for section in sections:
        head, script = section.split("\n", 1)
        interfaces, title, units, *most = head.split(" | ")
        jobs += [Job(interface, title, units, script, *map(float, most))
                 for interface in interfaces.split(", ")]
    return setup, jobs


@contextlib.contextmanager
def running(mount):
    MOUNTS.append(mount)
    try:
        mount.start()
        yield mount
    finally:
        mount.stop()
        MOUNTS.remove(mount)


@contextlib.contextmanager
def servers(bench, top, *options):
    """Yields a broker with both gateways, a thin mount, and the variables that describe them."""
    top.mkdir()
    http, kafka = rows_queue.free_port(), rows_queue.free_port()
    for name, text in ("tokens", f"{TOKEN} {os.getuid()}"), ("token", TOKEN):
        (top / name).touch(0o600)
        (top / name).write_text(text)
    url, places = f"http://127.0.0.1:{http}", {name: str(top / name) for name in ("mnt", "thin")}
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, top)
        broker = stack.enter_context(running(Mount(
            [bench.broker_path, "broker", "--mount", places["mnt"], "--data", top / "data",
             "--http", f"127.0.0.1:{http}", "--kafka", f"127.0.0.1:{kafka}",
             "--tokens", top / "tokens", *options], places["mnt"], top / "log")))
        for port in http, kafka:
            rows_queue.wait_listening(broker.proc, port)
        thin = stack.enter_context(running(Mount(
            [bench.broker_path, "mount", "--mount", places["thin"], "--url", url,
             "--token-file", top / "token"], places["thin"], top / "thin.log")))
        yield broker, thin, {"URL": url, "TOKEN": TOKEN, "KAFKA": f"127.0.0.1:{kafka}",
                             "TOPICFS": bench.broker_path, "WORK": top, "M": broker.dir,
                             "ADMIN": os.path.abspath(__file__), "PYTHON": sys.executable}


def cpu_ns(pids):
    """This includes the threads that have exited."""
    return sum(time.clock_gettime_ns(~pid << 3 | 2) for pid in pids)


def children_ns():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (usage.ru_utime + usage.ru_stime) * 1e9


def shell(variables, script, title):
    # The mount is an argument, so that call() can abort it.
    code, _, err = call(["env", *(f"{name}={value}" for name, value in variables.items()), "bash",
                         "-ec", f'cd "$0"\n{script}', variables["M"] + "/"], LIMIT_S)
    if code:
        raise Failed(f"{title}: exit {code}: {err.strip()[-200:]}")


@contextlib.contextmanager
def on_one_core():
    """Otherwise the cost of a call varies threefold with where the scheduler puts its two ends."""
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(cores)})
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)


def await_rest(pids):
    """Keeps the background work that filling a broker has left out of the first jobs."""
    for _ in range(REST_TRIES):
        before = cpu_ns(pids)
        time.sleep(REST_S)
        if cpu_ns(pids) - before < REST_S * 1e9 / 20:
            return


def cost_of(job, functions, broker, thin, variables):
    pids = [*broker.pids(), *thin.pids()]
    place = {"M": thin.dir if job.interface == "thin" else broker.dir, "I": job.interface}
    before = cpu_ns(pids), children_ns()
    shell(variables | place, f"{functions}\n{job.script}", job.key)
    spent = cpu_ns(pids) - before[0]
    if job.interface == "command":
        spent += children_ns() - before[1]
    return spent / int(job.units.rstrip("N")) / (variables["N"] if "N" in job.units else 1)


def measure(bench):
    """Runs each job on one broker right after the other, so that both see the same machine."""
    setup, jobs = read_jobs()
    functions, fill = setup.split("\n# Fill the broker.\n")
    with on_one_core(), contextlib.ExitStack() as stack:
        sides = {arm: stack.enter_context(servers(bench, pathlib.Path(bench.sub(f"growth{scale}"))))
                 for arm, scale in SCALES.items()}
        for arm, (broker, _, variables) in sides.items():
            variables["N"] = SCALES[arm]
            shell(variables, f"{functions}\n{fill}", "filling the broker")
            await_rest(broker.pids())
        costs = {arm: {} for arm in sides}
        for job in jobs:
            for arm, side in sides.items():
                costs[arm][job.key] = cost_of(job, functions, *side)
    return costs


def rows(bench, Row, Metric):
    unreported = {}

    def take(arm):
        if arm not in unreported:
            unreported.update(measure(bench))
        return unreported.pop(arm)

    arms = {arm: functools.partial(take, arm) for arm in SCALES}
    # A periodic sync or checkpoint can fall into a short job, but rarely twice into the same one.
    return [Row("growth", "growth", arms, [
        Metric(job.key, job.key, "ns", under="a tenth", most=job.most) for job in read_jobs()[1]],
        rounds=3)]


def administer(request, count):
    sys.path.append(os.path.join(os.path.dirname(__file__), "../../build/kafka-clients"))
    from confluent_kafka import (
        ConsumerGroupTopicPartitions,
        Producer,
        TopicPartition,
        admin,
    )

    settings = {"bootstrap.servers": os.environ["KAFKA"], "security.protocol": "sasl_plaintext",
                "sasl.mechanism": "PLAIN", "sasl.username": str(os.getuid()),
                "sasl.password": TOKEN}
    client = admin.AdminClient(settings)

    def transaction(i):
        producer = Producer(settings | {"transactional.id": f"kafka{i}"})
        producer.init_transactions()
        for _ in range(20):
            producer.begin_transaction()
            producer.produce("small", b"x", partition=0)
            producer.commit_transaction()
        return {}

    if request == "interleave":
        producer = Producer(settings | {"compression.type": "zstd", "batch.size": 1000000,
                                        "linger.ms": 3000})
        begin_ms = int(time.time() * 1000) - count
        for i in range(count):
            producer.produce("merged", f"order {i} ".ljust(120, "x"),
                             partition=i % int(os.environ["PARTITIONS"]), timestamp=begin_ms + i)
        sys.exit(producer.flush() > 0)

    requests = {
        "create": lambda i: client.create_topics([admin.NewTopic(f"kafka{i}", 1)]),
        "delete": lambda i: client.delete_topics([f"kafka{i}"]),
        "config": lambda i: client.describe_configs([admin.ConfigResource("topic", "small")]),
        "groups": lambda i: {0: client.list_consumer_groups()},
        "group": lambda i: client.describe_consumer_groups(["g7"]),
        "offsets": lambda i: client.list_consumer_group_offsets(
            [ConsumerGroupTopicPartitions("g7")]),
        "commit": lambda i: client.alter_consumer_group_offsets(
            [ConsumerGroupTopicPartitions("g8", [TopicPartition("long", 0, i)])]),
        "time": lambda i: client.list_offsets(
            {TopicPartition("long", 0): admin.OffsetSpec.for_timestamp(int(time.time() * 1000) -
                                                                       10 * i)}),
        "transaction": transaction,
    }
    for i in range(count):
        for future in requests[request](i).values():
            future.result()


if __name__ == "__main__":
    administer(sys.argv[1], int(sys.argv[2]))
