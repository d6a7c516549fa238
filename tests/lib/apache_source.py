"""Apache Kafka as the source of a link. librdkafka compares the two sides.

    with Apache("kafka-java", 3) as old, Site("new") as new:
        old.create("t", 2)
        wait_equal(old, new.link(old, "topics=t"), "t")
"""
import apache
import clients  # noqa: F401  (it makes confluent_kafka importable)
import confluent_kafka
from confluent_kafka import IsolationLevel, KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec
from java_apps import JAVA, SOURCE
from sites import *

LIMIT_S = 180
SETTINGS = """offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
offsets.topic.replication.factor={cnt}
transaction.state.log.replication.factor={cnt}
default.replication.factor={cnt}
auto.create.topics.enable=false
log.cleaner.dedupe.buffer.size=4000000
"""


class Client:
    """librdkafka's settings for one cluster."""

    def __init__(self, address: str, settings: dict | None = None) -> None:
        self.address = address
        self.config = {"bootstrap.servers": address, "log_level": 0, **(settings or {})}
        self.admin = AdminClient(self.config)

    def retry(self, call, what: str):
        """Repeats a call while it fails or returns nothing, because brokers may be starting."""
        seen = set()

        def attempt():
            try:
                return call()
            except KafkaException as e:
                if str(e) not in seen:
                    seen.add(str(e))
                    print(f"waiting until {what}: {e}", flush=True)
            return pause(0.1)
        return wait_until(attempt, LIMIT_S, what)

    def partitions(self, name: str) -> list:
        def find() -> list:
            found = self.admin.list_topics(name, 10).topics[name].partitions
            return [found[i] for i in sorted(found)]
        return self.retry(find, f"{name} exists")

    def offsets(self, name: str, spec=None, is_stable: bool = False) -> list[int]:
        """The high watermarks, or the offsets of another OffsetSpec."""
        level = IsolationLevel.READ_COMMITTED if is_stable else IsolationLevel.READ_UNCOMMITTED

        def ask() -> list[int]:
            # This also refreshes the leaders that the client has cached.
            places = [TopicPartition(name, p.id) for p in self.partitions(name)]
            found = self.admin.list_offsets(dict.fromkeys(places, spec or OffsetSpec.latest()),
                                            isolation_level=level)
            return [found[place].result().offset for place in places]
        return self.retry(ask, f"the offsets of {name} are known")

    def consumer(self, group_id: str = "reader") -> confluent_kafka.Consumer:
        return contextlib.closing(confluent_kafka.Consumer(self.config | {
            "group.id": group_id, "enable.auto.commit": False, "enable.partition.eof": True,
            "check.crcs": True, "fetch.wait.max.ms": 10}))

    def records(self, name: str) -> list[tuple]:
        """The committed records, as (partition, offset, timestamp, key, value, headers)."""
        left, found = {p.id for p in self.partitions(name)}, []
        with self.consumer() as consumer:
            consumer.assign([TopicPartition(name, p, confluent_kafka.OFFSET_BEGINNING)
                             for p in left])
            while left:
                m = consumer.poll(60)
                assert m is not None, f"the partitions {left} of {name} do not end"
                if m.error():
                    assert_eq(KafkaError._PARTITION_EOF, m.error().code(), m.error().str())
                    left.discard(m.partition())
                else:
                    found.append((m.partition(), m.offset(), m.timestamp(), m.key(), m.value(),
                                  m.headers()))
        return sorted(found, key=lambda record: record[:2])

    def values(self, name: str) -> list[str]:
        return [record[4].decode() for record in self.records(name)]

    def committed(self, group_id: str, name: str) -> list[TopicPartition]:
        places = [TopicPartition(name, p.id) for p in self.partitions(name)]
        with self.consumer(group_id) as consumer:
            return self.retry(lambda: consumer.committed(places, 10), "the offsets are stable")

    def producer(self, settings: dict | None = None) -> confluent_kafka.Producer:
        return confluent_kafka.Producer(self.config | {"enable.idempotence": True} |
                                        (settings or {}))

    def write(self, name: str, values) -> None:
        """Distributes the values over the partitions."""
        producer, cnt, errors = self.producer(), len(self.partitions(name)), []
        for i, value in enumerate(values):
            producer.produce(name, str(value), partition=i % cnt, headers=[("n", str(i))],
                             on_delivery=lambda error, _: errors.append(error))
        assert_eq((0, {None}), (producer.flush(LIMIT_S), set(errors)))

    def tool(self, name: str, line: str) -> str:
        return run(*JAVA, "-cp", SOURCE + "/build/kafka-java/*", "org.apache.kafka.tools." + name,
                   "--bootstrap-server", self.address, *line.split(), cwd=CASE_DIR,
                   limit_s=LIMIT_S).decode()


class Apache(Client):
    """A cluster with the jars of build/JARS. It is killed at the end of its `with`."""

    def __init__(self, jars: str, cnt: int = 1, settings: str = "", client: dict | None = None,
                 format_options: tuple[str, ...] = ()) -> None:
        started = apache.start_cluster(
            [f"{CASE_DIR}/{jars}{i + 1}" for i in range(cnt)], f"{SOURCE}/build/{jars}", *JAVA[1:],
            settings=SETTINGS.format(cnt=cnt) + settings, format_options=format_options)
        self.processes = {i + 1: process for i, (process, _) in enumerate(started)}
        super().__init__(",".join(address for _, address in started), client)

    def __enter__(self) -> "Apache":
        def has_started() -> bool:
            for number, process in self.processes.items():
                assert_eq(None, process.poll(), f"the exit status of Kafka's broker {number}")
            return len(self.admin.list_topics(timeout=5).brokers) == len(self.processes)

        self.retry(has_started, "Kafka has started")
        return self

    def __exit__(self, *_: object) -> None:
        for number in self.processes:
            self.kill(number)

    def kill(self, number: int) -> None:
        self.processes[number].kill()
        self.processes[number].wait()

    def start(self, number: int) -> None:
        self.processes[number] = subprocess.Popen(
            self.processes[number].args, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL)

    def create(self, name: str, partitions: int = 1, *settings: str) -> None:
        new = NewTopic(name, partitions, config=dict(line.split("=") for line in settings))
        self.admin.create_topics([new])[name].result()
        self.offsets(name)


def wait_equal(old: Client, link: Link, *topic_names: str) -> None:
    """Waits until the mirrors have reached the source, and compares all that a consumer sees."""
    new = Client(link.site.address)
    for name in topic_names:
        # Kafka writes a transaction's markers after it has acknowledged the commit.
        old.retry(lambda: old.offsets(name) == old.offsets(name, is_stable=True), "the markers")
        link.wait_ends(name, old.offsets(name), LIMIT_S)
        assert_eq(old.offsets(name), new.offsets(name), f"ends of {name}")
        wanted, got = old.records(name), new.records(name)
        for pair in zip(wanted, got):
            assert_eq(*pair, f"a record of {name}")
        assert_eq(len(wanted), len(got), f"records of {name}")


def report_of(link: Link, command: str) -> str:
    """Runs a command, which must succeed, to its end."""
    link.do(command)
    link.wait(lambda: "result=running" not in link.read("report"), f"{command} ends", LIMIT_S)
    report = link.read("report")
    print(report)
    assert " result=ok " in report, report
    return report
