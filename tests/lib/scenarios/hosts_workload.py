"""The base of the workloads that run on a Site.

A workload's clients are threads of one child process. They log each operation as a row of JSON,
with its start t0, its end t1 and its result: "ok", "unknown", or an error that means "no effect".
The case's own process reads that history, and compares it with the final contents of the topics.
"""
import http.client
import itertools
import threading
from collections import Counter

import clients  # noqa: F401, it adds confluent_kafka to the path
import confluent_kafka as ck
from hosts import *
from java_apps import JAVA, SOURCE

UNKNOWN = {errno.EHOSTUNREACH, errno.EIO, errno.ECONNABORTED, errno.ENOTCONN}
PARTITIONS = range(3)
DEFAULT = "num.partitions=3"
PLAIN, FLUSHED = DEFAULT + " sync=false", DEFAULT + " flush.messages=1"
# As the manual suggests. By default, librdkafka waits a minute for a host that has lost power.
SHORT_TIMEOUTS = "socket.timeout.ms=10000 socket.connection.setup.timeout.ms=5000"
DRAIN, STOP = CASE_DIR + "/drain", CASE_DIR + "/stop"
now = time.monotonic
serial = itertools.count()


def running(mean_pause_s: float = 0.2, until: str = STOP) -> bool:
    """Paces a client's loop."""
    pause(random.uniform(0, 2 * mean_pause_s))
    return not os.path.exists(until)


def attempt(call, *args) -> str:
    try:
        call(*args)
    except OSError as e:
        return "unknown" if e.errno in UNKNOWN else errno.errorcode[e.errno]
    return "ok"


def try_write(node: Node, name: str, text: str, syncs: bool = False) -> str:
    try:
        fd = os.open(node.path(name), os.O_WRONLY | os.O_APPEND)
    except OSError as e:
        return "open:" + errno.errorcode[e.errno]
    result = attempt(os.write, fd, text.encode())
    if result == "ok" and syncs and attempt(os.fsync, fd) != "ok":
        result = "unknown"
    is_closed = attempt(os.close, fd) == "ok"
    return "unknown" if result == "ok" and not is_closed else result


def try_lines(node: Node, name: str) -> list[str]:
    """Returns the complete lines of a file, or none after an error."""
    try:
        with opened(node.path(name), os.O_RDONLY) as fd:
            return b"".join(iter(lambda: os.read(fd, 1 << 17), b"")).decode().split("\n")[:-1]
    except OSError:
        return []


def try_records(node: Node, name: str) -> list[dict]:
    return [json.loads(line) for line in try_lines(node, name)]


def try_http(host: Host, url: str, body: dict | None = None) -> tuple[str, dict]:
    with contextlib.closing(http.client.HTTPConnection(host.name, 8080, timeout=12)) as via:
        try:
            via.request("POST" if body else "GET", "/api/v1/" + url, body and json.dumps(body),
                        {"Content-Type": "application/json"})
            response = via.getresponse()
            fields = json.loads(response.read())
        except (OSError, http.client.HTTPException, ValueError):
            return "unknown", {}
    if response.status < 300:
        return "ok", fields
    is_rejected = fields.get("outcome") == "not_done"
    return (fields.get("errno", str(response.status)) if is_rejected else "unknown"), {}


class Workload:
    topics: dict[str, str] = {}  # with their settings
    librdkafka_settings = SHORT_TIMEOUTS + " reconnect.backoff.max.ms=1000"

    def __init__(self, scenario) -> None:
        self.scenario, self.site = scenario, scenario.site
        self.path = f"{LOG}.{type(self).__name__}"
        self.fd = os.open(self.path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        self.rows, self.read_pos = [], 0
        self.last_success = {}  # the start of each kind of client's last successful operation
        self.pid = 0

    # ---- For subclasses to override ----

    def prepare(self, node: Node) -> None:
        """Creates everything other than the topics."""

    def clients(self) -> list[tuple]:
        """Returns a method and its arguments for each client."""
        raise NotImplementedError

    def backlog(self) -> list:
        """Returns the work that must be finished before the clients stop."""
        return []

    def check(self) -> None:
        raise NotImplementedError

    # ---- In the child process ----

    def run_clients(self) -> None:
        def crash(failure) -> None:
            traceback.print_exception(failure.exc_value)
            os._exit(1)

        threading.excepthook = crash
        threads = [threading.Thread(target=client[0], args=client[1:], name=self.kind_of(client))
                   for client in self.clients()]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        os._exit(0)

    def log(self, op: str, t0: float, result: str = "ok", **fields) -> None:
        row = {"by": threading.current_thread().name, "op": op, "t0": t0, "t1": now(),
               "result": result, **fields}
        os.write(self.fd, json.dumps(row).encode() + b"\n")

    def kafka(self, kind, settings: str):
        words = f"{self.librdkafka_settings} {settings}".split()
        return kind({"bootstrap.servers": self.site.addresses(9092), "log_level": 0,
                     **dict(word.split("=") for word in words)})

    def write_to_mount(self, node: Node, name: str, syncs: bool = False) -> None:
        while running(until=DRAIN):
            value, t0 = f"mount-{next(serial)}", now()
            result = try_write(node, f"topics/{name}/{random.choice(PARTITIONS)}", value + "\n",
                               syncs)
            self.log("put", t0, result, topic=name, value=value)

    def write_with_librdkafka(self, name: str, settings: str) -> None:
        def send(producer, partition: int) -> None:
            value, t0 = f"kafka-{next(serial)}", now()
            producer.produce(name, value + " " * random.choice([0, 200, 3000]), partition=partition,
                             on_delivery=lambda error, sent: self.log(
                                 "put", t0, "unknown" if error else "ok", topic=name, value=value,
                                 partition=partition, offset=sent.offset()))

        while running():
            producer = self.kafka(ck.Producer, settings)
            try:
                while running(0.1):
                    for partition in PARTITIONS:
                        send(producer, partition)
                    producer.flush(0.1)
                producer.flush(RECOVERY_S)
            except (ck.KafkaException, SystemError) as e:
                self.log("fatal", now(), str(e.__cause__ or e), topic=name)

    def run_java(self, mode: str, name: str, settings: str = "") -> None:
        argv = [*JAVA, "-cp", f"{SOURCE}/build/kafka-java/*",
                f"{SOURCE}/tests/mount/hosts/HostsClient.java", mode, name, STOP,
                "bootstrap.servers=" + self.site.addresses(9092), *settings.split()]
        with subprocess.Popen(argv, stdout=subprocess.PIPE) as java:
            for line in java.stdout:
                self.log(topic=name, **json.loads(line))
        assert_eq(0, java.returncode, "status of the Java client")

    # ---- In the case's process ----

    @staticmethod
    def kind_of(client: tuple) -> str:
        """Clients that differ only in their node are of one kind."""
        return " ".join([client[0].__name__,
                         *(str(arg) for arg in client[1:] if not isinstance(arg, Node))])

    def start(self) -> None:
        self.pid = os.fork()
        if not self.pid:
            self.run_clients()

    def history(self, op: str | None = None, **match) -> list[dict]:
        with open(self.path, "rb") as f:
            f.seek(self.read_pos)
            lines = f.read().split(b"\n")[:-1]
        for line in lines:
            self.read_pos += len(line) + 1
            self.rows.append(row := json.loads(line))
            if row["result"] == "ok":
                self.last_success[self.source_of(row)] = row["t0"]
        return [row for row in self.rows
                if op in (None, row["op"]) and match.items() <= row.items()]

    def source_of(self, row: dict):
        return row["by"]

    def sources(self) -> set:
        return set(map(self.kind_of, self.clients()))

    def stuck_since(self, start: float) -> list:
        """The sources that have not succeeded with an operation that began after this time."""
        assert not has_ended(self.pid), f"a client of {type(self).__name__} has crashed"
        self.history("none")
        return [source for source in self.sources() if self.last_success.get(source, 0) < start]

    def contents(self, node: Node, directory: str) -> dict[tuple[int, int], str]:
        """Returns the values of a topic by partition and offset."""
        names = sorted(filter(str.isdigit, os.listdir(node.path(directory))))
        lines = b"".join(node.read(f"{directory}/{name}.json") for name in names).splitlines()
        return {(r["partition"], r["offset"]): r["value"].rstrip() for r in map(json.loads, lines)}

    def final(self, name: str, parent: str = "topics") -> dict[tuple[int, int], str]:
        """Returns the contents, on which all mounts must agree."""
        copies = []

        def differences() -> set:
            copies[:] = (self.contents(node, f"{parent}/{name}") for node in self.site.mounts)
            return set().union(*(copy.items() ^ copies[0].items() for copy in copies))

        await_none(differences, f"all mounts agree on {name}")
        return copies[0]

    def forbid(self, what: str, found, is_synced: bool = True) -> None:
        """Reports violations. Unsynced data has no guarantee if several hosts lose power."""
        found = list(found)
        if found and (is_synced or not self.scenario.may_lose_unsynced()):
            self.scenario.violations.append(f"{what}: {len(found)}, such as {found[:3]}")
        elif found:
            print(f"allowed: {what}: {len(found)}")

    def check_puts(self, name: str, log: dict, is_synced: bool = True) -> None:
        def is_lost(row: dict) -> bool:
            if row.get("offset") is None or row["offset"] < 0:
                return not stored[row["value"]]
            return log.get((row["partition"], row["offset"])) != row["value"]

        rows, stored = self.history("put", topic=name), Counter(log.values())
        acknowledged = [row for row in rows if row["result"] == "ok"]
        assert acknowledged, f"nothing was written to {name}"
        self.forbid(f"{name}: records lost or moved", filter(is_lost, acknowledged), is_synced)
        self.forbid(f"{name}: records stored twice, or although they were rejected",
                    (row for row in rows if "idempotence=false" not in row["by"]
                     and stored[row["value"]] > (row["result"] in ("ok", "unknown"))))
        self.forbid(f"{name}: fatal errors", self.history("fatal", topic=name), is_synced)
