"""Runs the probes of one section of docs/reference/limits.md. Also imports three.py and quotas.py.

    @probe("Key in by-key/KEY")
    def key(rig):
        rig.create("t")
        rig.limit(255, lambda n: rig.node.append("topics/t/by-key/" + "k" * n, b"x\\n"), "EINVAL")
        return lambda node: assert_eq(b"x\\n", node.read("topics/t/0"))

    run_probes()

A probe names its rows by their first cell, without markup. It may return a check of the state that
was accepted. The checks run while each broker is down in turn, on a broker that has lost its disk,
on a client-only mount, and after a crash of all brokers. A long probe runs only with
TOPICFS_ALL_LIMITS=1, and gets a cluster of its own. The arguments of a case select probes by name.
"""
import ctypes
import gzip
import io
import resource

from clients import Kafka
from kafka_group_client import Codec, schema
from kafka_wire import array, pack, short
from quotas import *
from share_client import ShareClient
from three import *
from web import Web

import cramjam  # isort: skip

KIB, MIB = 1 << 10, 1 << 20
GZIP, ZSTD = 1, 4
ATOMIC = 1044480
PATIENCE_S = 300
PROBES, FAILURES = [], []
START = time.monotonic()
IS_LONG = bool(os.environ.get("TOPICFS_ALL_LIMITS"))


def probe(*_rows: str, long: bool = False, options: tuple[str, ...] = ()):
    """`options` are for the brokers of a long probe."""
    return lambda function: PROBES.append((function, long, options))


def has_records(name: str, cnt: int):
    return lambda node: assert_eq(cnt, sum(int(p["end"]) for p in node.status(name)), name)


def named(prefix: str, number: int, length: int) -> str:
    return f"{prefix}{number:06}".ljust(length, "x")


def lines_of(texts) -> bytes:
    return "".join(text + "\n" for text in texts).encode()


def write_all(path: str, data: bytes, flags: int = 0) -> None:
    """Writes in pieces that the kernel does not split."""
    with opened(path, os.O_WRONLY | os.O_APPEND | flags) as fd:
        for pos in range(0, len(data), ATOMIC):
            piece = data[pos:pos + ATOMIC]
            assert_eq(len(piece), os.write(fd, piece), "bytes written")


def register(node: Node, name: str, schema_text) -> None:
    """`name` is SUBJECT/N with a suffix. A schema that is not a string is encoded as JSON."""
    text = schema_text if isinstance(schema_text, str) else json.dumps(schema_text)
    os.makedirs(node.path("schemas/" + name.split("/")[0]), exist_ok=True)
    write_all(node.path("schemas/" + name), text.encode(), os.O_CREAT)


def varint(number: int) -> bytes:
    out, left = b"", number << 1 if number >= 0 else -2 * number - 1
    while left > 127:
        out, left = out + bytes([left & 127 | 128]), left >> 7
    return out + bytes([left])


def large_batch(values: list[bytes], producer=(-1, -1, -1), attributes: int = 0) -> bytes:
    """A record batch, compressed if the attributes have GZIP or ZSTD. `producer` is its ID, epoch
    and sequence. The pure Python CRC of kafka-python would take minutes."""
    def record(idx: int, value: bytes) -> bytes:
        head = b"\0\0" + varint(idx) + b"\1" + varint(len(value))
        return varint(len(head) + len(value) + 1) + head + value + b"\0"

    data = b"".join(record(idx, value) for idx, value in enumerate(values))
    if attributes & 7:
        data = gzip.compress(data, 1) if attributes & 7 == GZIP else bytes(
            cramjam.zstd.compress(data, 1))
    now = int(time.time() * 1000)
    body = pack("hiqqqhii", attributes, len(values) - 1, now, now, *producer, len(values)) + data
    return pack("qiibI", 0, len(body) + 9, -1, 2, crc32c(body)) + body


def crc32c(data: bytes) -> int:
    """Uses ext2fs_crc32c_le() of e2fsprogs, which neither inverts its input nor its result."""
    function = ctypes.CDLL("libext2fs.so.2").ext2fs_crc32c_le
    return ~function(-1, data, ctypes.c_size_t(len(data))) & 0xFFFFFFFF


def decoded(name: str, version: int, response: bytes) -> dict:
    """Decodes a response of a version without tagged fields."""
    codec = Codec(version, False)
    codec.data = io.BytesIO(response)
    return codec.get(name, schema(name + "Response")["fields"])


class Rig(contextlib.ExitStack):
    """A cluster, with the gateways and connections that the probes have asked for."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__()
        self.cluster, self.node = cluster, cluster[1]
        self.gateways: dict = {}

    def keep(self, connection):
        return self.enter_context(contextlib.closing(connection))

    def close(self) -> None:
        super().close()
        self.gateways.clear()

    def gateway(self, kind, node: Node, *options: str):
        """`kind` is Kafka or Web."""
        key = (kind, node.number, options)
        if key not in self.gateways:
            source = ("--mount", node.mnt) if isinstance(node, Mount) else ("--data", node.data)
            self.gateways[key] = self.enter_context(kind(*source, *options, mount=None))
        return self.gateways[key]

    def web(self, *options: str) -> Web:
        web = self.gateway(Web, self.node, *options)
        web.http.timeout = PATIENCE_S
        return web

    def kafka(self, node: Node | None = None) -> ShareClient:
        client = self.keep(ShareClient(self.gateway(Kafka, node or self.node).port))
        client.socket.settimeout(PATIENCE_S)
        return client

    def control(self, *lines: str) -> None:
        self.node.append("cluster/control", lines_of(lines))

    def create(self, name: str, *settings: str) -> None:
        self.control(" ".join(("create", name, *settings)))
        self.cluster.wait_in_sync(name, len(self.node.status(name)[0]["replicas"].split(",")))

    def create_all(self, names, partitions: int = 1) -> list[int]:
        """Sends one CreateTopics for topics with one replica, and returns its errors."""
        rest = pack("ihii", partitions, 1, 0, 0)
        body = array(*(short(name.encode()) + rest for name in names)) + pack("ib", 60000, 0)
        got = decoded("CreateTopics", 2, self.kafka().ask(19, 2, body))
        return [t["ErrorCode"] for t in got["Topics"]]

    def leader(self, name: str) -> Node:
        return self.cluster[int(self.node.status(name)[0]["leader"])]

    def follower(self, name: str) -> Node:
        return self.cluster[self.leader(name).number % 3 + 1]

    def rejects(self, error: str, regex: str, call, *args) -> None:
        """The call fails with this errno, and the last line of `errors` matches."""
        assert_errno(error, call, *args)
        last = self.node.read("errors").decode().splitlines()[-1:]
        assert not regex or re.search(f" {error} .*{regex}", last[0]), (regex, last)

    def limit(self, limit: int, call, error: str, regex: str = "") -> None:
        """call(limit + 1) is rejected, and call(limit) succeeds."""
        self.rejects(error, regex, call, limit + 1)
        call(limit)

    def open(self, name: str, flags: int = os.O_RDWR) -> int:
        return self.enter_context(opened(self.node.path(name), flags))

    def take_snapshots(self) -> None:
        """Makes the brokers discard their metadata log, so that a new one needs a snapshot."""
        def oldest() -> int:
            names = os.listdir(self.node.data + "/__cluster_metadata-0")
            return min((int(n[:20]) for n in names if n.endswith(".checkpoint")), default=0)

        goal = int(re.search(rb"\ntopicfs_metadata_applied_records (\d+)",
                             self.node.read("metrics"))[1])
        names = [f"snapshot{i}" for i in range(32)]
        self.create_all(names)
        client, setting = self.kafka(), [{"Name": "retention.ms", "Value": "-1"}]
        resources = [{"ResourceType": 2, "ResourceName": n, "Configs": setting} for n in names]
        wait_until(lambda: client.call("IncrementalAlterConfigs", 1, Resources=resources)
                   and oldest() > goal, PATIENCE_S, "two snapshots")


@contextlib.contextmanager
def reporting(what: str):
    """One failure does not hide the results of the other probes."""
    try:
        yield
    except Exception as e:
        frames = traceback.extract_tb(e.__traceback__)
        lines = [f.lineno for f in frames if f.filename == sys.argv[0]]
        FAILURES.append(f"{what}, lines {lines}: {e!r:.600}")
        print(FAILURES[-1], flush=True)


def wait_whole(cluster: Cluster) -> None:
    def is_whole(node: Node) -> bool:
        return (node.is_ready() and node.read("cluster/brokers").count(b"state=up") == 3
                and not re.search(rb"^id=0|lagging|state=", node.read("cluster/controller")))

    wait_until(lambda: all(map(is_whole, cluster)), PATIENCE_S, "all replicas are in sync")
    cluster.converge()


def survive(rig: Rig, checks: list) -> None:
    def check(node: Node, when: str) -> None:
        print(f"{time.monotonic() - START:.1f} s: checking {node.number} {when}", flush=True)
        for function in checks:
            with reporting(f"{function.__qualname__} {when}"):
                function(node)
        rig.close()

    cluster = rig.cluster
    for node in cluster:
        wait_whole(cluster)
        node.kill()
        other = cluster[node.number % 3 + 1]
        wait_until(lambda other=other: b"state=down" in other.read("cluster/brokers"), PATIENCE_S)
        check(other, f"without {node.number}")
        if node.number == 3:
            node.wipe()
        node.start()
    wait_whole(cluster)
    check(cluster[3], "after it lost its disk")
    with Mount("client", [node.port for node in cluster]) as mount:
        cluster.converge(mounts=(mount,))
        check(mount, "as a new mount")
    kill_together(*cluster)
    for node in cluster:
        node.start()
    wait_whole(cluster)
    check(cluster[1], "after a restart")


def run_on_cluster(functions: list, options: tuple[str, ...]) -> None:
    with Cluster(*options) as cluster:
        with Rig(cluster) as rig:
            checks = []
            for function in functions:
                print(f"{time.monotonic() - START:.1f} s: {function.__name__}", flush=True)
                with reporting(function.__name__):
                    checks.append(function(rig))
                rig.close()
                rig.node = cluster[1]
            survive(rig, [check for check in checks if check])
        kill_together(*cluster)
    for node in cluster:
        node.wipe()
    shutil.rmtree(CASE_DIR + "/none", ignore_errors=True)


def run_probes() -> None:
    prepare_users()
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    chosen = [p for p in PROBES if p[0].__name__ in sys.argv[1:] or not sys.argv[1:]
              and (not p[1] or IS_LONG)]
    if short_ones := [function for function, long, _ in chosen if not long]:
        run_on_cluster(short_ones, ())
    for function, long, own in chosen:
        if long:
            run_on_cluster([function], own)
    assert not FAILURES, FAILURES[0]
