"""The contents that the archives from a5058bed on have in common: fill() writes them with the
release, and the check_*() functions read them with this version. make_release.py describes the
directories."""
import contextlib
import ctypes
import json
import os
import shutil
import tarfile
import uuid
from collections.abc import Callable, Iterator

from clients import LOST, Kafka, batch_of
from kafka_wire import Connection, Transactional, settled
from links import enter_network
from logins import MECHANISMS, scram
from queues import Worker, ack, depth
from t import CASE_DIR, TOPICFS, Child, assert_eq, assert_errno, run, skip, wait_until
from three import Cluster, Node

CLONE_NEWNS = 0x20000
BOOT, NEXT_BOOT = "a5058bed-0000-4000-8000-000000000001", "a5058bed-0000-4000-8000-000000000002"
STORE = CASE_DIR + "/store"
URL = "file://" + STORE
CENTURY_MS = 100 * 365 * 86_400_000
# Nothing expires, however old the archive is.
SETTINGS = (f"remote.storage.url={URL}", "remote.snapshot.interval.ms=100", "journal.bytes=1048576",
            "remote.snapshot.retention.ms=0", "log.retention.check.interval.ms=100",
            "log.cleaner.backoff.ms=100", "offsets.topic.num.partitions=3", "log.retention.ms=-1",
            "offsets.retention.minutes=2147483647", f"producer.id.expiration.ms={CENTURY_MS}",
            f"transactional.id.expiration.ms={CENTURY_MS}")
OPTIONS = tuple(word for setting in SETTINGS for word in ("--set", setting))
TIERED = "remote.storage.enable=true remote.upload.interval.ms=20 segment.bytes=1024"
TOPICS = {"history": f"{TIERED} local.retention.bytes=0 num.partitions=2",
          "table": f"{TIERED} cleanup.policy=compact", "stock": f"{TIERED} schema=stock",
          "packed": "segment.bytes=1024 compression.type=zstd", "jobs": "", "t": "", "once": ""}
LINES = [b"record %093d\n" % i for i in range(40)]
SCHEMAS = {"stock/1": b'{"properties":{"n":{"type":"integer"}}}',
           "user/1": b'{"type":"record","name":"U","fields":[{"name":"n","type":"long"}]}',
           "event/1": b'syntax = "proto3"; message E { int32 n = 1; }'}
ANNA, BOB = 1001, 1002
PASSWORD, TOKEN = "correct-horse", "0123456789abcdef"
JOBS = (b"accepted", b"leased", b"delayed", b"rejected", b"accepted too", b"available")
# The first batch is in the home log, and the others are in the data log.
STAGED = (b"small", b"x" * 400_000, b"y" * 400_000)
NUMBERED = [batch_of([b"%d" % i], 7, 0, i) for i in range(3)]
# Files that this version must show as the release did.
METADATA = ("cluster/users", "cluster/acls", "cluster/quotas", "groups/g/config", "groups/q/config",
            *(f"topics/{name}/config" for name in TOPICS), *(f"schemas/{s}" for s in SCHEMAS))
TIERED_RECORDS = ("topics/history/0.json", "topics/history/1.json", "topics/stock/0.json")
RECORDS = (*TIERED_RECORDS, *(f"topics/{n}/0.json" for n in ("packed", "jobs", "t", "q.dlq")))


def isolate() -> None:
    """Gives this process its own network, because the directories contain the brokers' addresses,
    and its own boot ID, because recovery depends on it."""
    enter_network()
    if ctypes.CDLL(None).unshare(CLONE_NEWNS):
        skip("cannot create a mount namespace")
    os.chmod(CASE_DIR, 0o755)
    set_boot(BOOT)
    run("mount", "--make-rprivate", "/", cwd="/")
    run("mount", "--bind", "boot_id", "/proc/sys/kernel/random/boot_id", cwd=CASE_DIR)


def set_boot(boot: str) -> None:
    with open(CASE_DIR + "/boot_id", "w", encoding="ascii") as f:
        print(boot, file=f)


def recorded_boot(data: str) -> str:
    """From 0.4.0 on, a broker records the boot ID combined with an ID of the file system, which
    differs between kernels. With this boot ID, any machine starts as if it had not rebooted."""
    with open(data + "/checkpoint", "rb") as f:
        both = f.read()
    slots = both[:len(both) // 2], both[len(both) // 2:]
    newest = max(slots, key=lambda slot: int.from_bytes(slot[16:24], "little"))
    return str(uuid.UUID(bytes=newest[32:48]))


class Single(Cluster):
    """One broker without a network."""

    def __init__(self, options: tuple[str, ...]) -> None:
        super().__init__(nodes=(1,), listed=(1,))
        self[1].argv[self[1].argv.index("--node"):] = options

    def converge(self, *topic_names: str) -> None:
        pass


def brokers(cnt: int) -> Cluster:
    return Single(OPTIONS) if cnt == 1 else Cluster(*OPTIONS)


def connect(gateway: Kafka) -> Connection:
    return Connection(gateway.port, "anna", PASSWORD)


def show(node: Node, names: tuple[str, ...]) -> dict[str, str]:
    return {name: node.read(name).decode() for name in names}


# ---- Writing ----

def fill_topics(node: Node) -> None:
    for name, text in SCHEMAS.items():
        os.mkdir(node.path("schemas/" + os.path.dirname(name)))
        with open(node.path("schemas/" + name), "wb") as f:
            f.write(text)
    for name, settings in TOPICS.items():
        node.append("cluster/control", f"create {name} {settings}\n".encode())
    os.chown(node.path("topics/packed"), BOB, 2000)
    os.chmod(node.path("topics/packed"), 0o750)
    for first in range(0, len(LINES), 10):
        for name in ("history/0", "packed/0"):
            node.append("topics/" + name, b"".join(LINES[first:first + 10]))
        node.append("topics/table/0.json", b"".join(
            b'{"key":"%d","value":"%0100d"}\n' % (i % 3, i) for i in range(first, first + 10)))
    node.append("topics/table/0.json", b'{"key":"1","value":null}\n')
    node.append("topics/history/1.json", b'{"key":"k","value":"v","headers":{"h":"1"}}\n')
    node.append("topics/stock/0", b'{"n":1}\n')
    node.append("topics/t/producers/p", b"shipped\n")
    wait_until(lambda: f"{0:020}.meta" not in os.listdir(node.data + "/history-0"), 30, "eviction")
    wait_until(lambda: f"{0:020}.data.zst" in os.listdir(node.data + "/packed-0"), 30, "zstd")


def fill_queue(node: Node) -> Worker:
    """Returns a worker that holds a lease."""
    os.mkdir(node.path("groups/q"))
    node.append("groups/q/config", b"mode=queue\ncommit=manual\nmax.deliveries=5\n"
                                   b"redelivery.backoff.ms=0\n")
    for job in JOBS:
        headers = {"deliver-at": str(2 * CENTURY_MS)} if job == b"delayed" else {}
        node.append("topics/jobs/0.json",
                    json.dumps({"value": job.decode(), "headers": headers}).encode() + b"\n")
    worker = Worker("q", "jobs", mount=node.mnt)
    for verb, value in (("accept", "accepted"), ("renew", "leased"), ("reject", "rejected"),
                        ("accept", "accepted too")):
        ack("q", verb, worker.take(value), mount=node.mnt)
    return worker


@contextlib.contextmanager
def fill(node: Node, binary: str) -> Iterator[dict]:
    """Yields what the release shows, while a lease and a Kafka transaction are open."""
    node.append("cluster/users", f"anna uid={ANNA} groups=2000 password={PASSWORD}\n"
                                 f"bob uid={BOB} token.ci={TOKEN}\n".encode())
    node.append("cluster/acls", b"allow User:anna write topic *\nallow User:anna read group g\n"
                                b"deny User:bob read topic hist*\n")
    node.append("cluster/quotas", b"user=anna partitions=100\n")
    fill_topics(node)
    node.append("groups/g/commit", b"history 0 30\nt 0 0\n")
    with Kafka("--users", mount=node.mnt, binary=binary) as gateway:
        for batch in NUMBERED[:2]:
            assert_eq(0, connect(gateway).produce(b"once", batch))
        p = Transactional(connect(gateway), b"open", timeout_ms=900_000)
        for request in (p.begin, p.add_offsets, lambda: p.offsets(1)):
            assert_eq(0, settled(request))
        for i, value in enumerate(STAGED[:2]):
            assert_eq(0, settled(lambda i=i, value=value: p.produce(i, value)))
    worker = fill_queue(node)
    yield {"producer": [p.id, p.epoch], "files": show(node, METADATA + RECORDS)}
    with contextlib.suppress(OSError):
        worker.close()


# ---- Reading ----

def unpack(release: str, name: str) -> dict:
    """Puts a directory of the archive in place. Returns what fill() has yielded for it."""
    for old in ("store", "data1", "data2", "data3", "source", name):
        shutil.rmtree(f"{CASE_DIR}/{old}", ignore_errors=True)
    with tarfile.open(f"{os.environ['SOURCE']}/tests/golden/{release}.tar.xz") as archive:
        archive.extractall(CASE_DIR, [m for m in archive if m.name.startswith(name + "/")])
    for entry in os.listdir(f"{CASE_DIR}/{name}"):
        os.rename(f"{CASE_DIR}/{name}/{entry}", f"{CASE_DIR}/{entry}")
    with open(CASE_DIR + "/shown.json", encoding="utf-8") as f:
        return json.load(f)


def read_as(uid: int, node: Node, name: str) -> bytes:
    def read() -> bytes:
        os.setgid(uid)
        os.setuid(uid)
        return node.read(name)

    return Child(read).result(60)


def check_files(node: Node, shown: dict, names: tuple[str, ...]) -> None:
    for name, text in show(node, names).items():
        lines = text.splitlines()
        wanted = shown["files"][name].splitlines()
        # A later version may add settings. It may also store a default, which then comes first.
        if "config" in name:
            wanted, lines = sorted(wanted), sorted(x for x in lines if x in wanted)
        assert_eq(wanted, lines, name)


def check_tiered(node: Node, shown: dict) -> None:
    check_files(node, shown, TIERED_RECORDS)
    assert_eq(b"".join(LINES), read_as(ANNA, node, "topics/history/0"))
    assert_errno("EACCES", read_as, BOB, node, "topics/history/0")
    records = map(json.loads, node.read("topics/table/0.json").splitlines())
    assert_eq({"0": f"{39:0100}", "2": f"{38:0100}"},
              {k: v for k, v in {r["key"]: r["value"] for r in records}.items() if v})


def check_metadata(node: Node, shown: dict, gateway: Kafka) -> None:
    check_files(node, shown, METADATA)
    status = os.stat(node.path("topics/packed"))
    assert_eq((BOB, 2000, 0o750), (status.st_uid, status.st_gid, status.st_mode & 0o777))
    assert_eq(b"30", node.read("groups/g/offsets/history/0").split()[0])
    assert_errno("EBADMSG", node.append, "topics/stock/0", b'{"n":"two"}\n')
    assert all(scram(Connection(gateway.port), m, "anna", PASSWORD) for m in MECHANISMS)
    assert not scram(Connection(gateway.port), MECHANISMS[0], "anna", TOKEN)
    assert_eq(0, Connection(gateway.port).log_in("bob", TOKEN))


def check_queue(node: Node) -> None:
    with Worker("q", "jobs", mount=node.mnt) as worker:
        records = [worker.take(), worker.take()]
        assert_eq({"leased": 2, "available": 1}, {r["value"]: r["deliveries"] for r in records})
        for record in records:
            ack("q", "accept", record, mount=node.mnt)
        worker.assert_idle()
    assert_eq({"delayed": 1, "dead_lettered": 1}, depth("q", node.mnt))


def check_producers(node: Node, gateway: Kafka) -> None:
    for batch in NUMBERED[1:]:
        assert_eq(0, settled(lambda batch=batch: connect(gateway).produce(b"once", batch)))
    assert_eq(b"0\n1\n2\n", node.read("topics/once/0"))
    assert_eq(len(b"shipped\n"), os.stat(node.path("topics/t/producers/p")).st_size)


def check_transaction(node: Node, shown: dict, gateway: Kafka, is_aborted: bool) -> None:
    p = Transactional(connect(gateway), b"other")
    p.name, (p.id, p.epoch) = b"open", shown["producer"]
    if is_aborted:
        assert_eq(LOST, settled(p.commit))
    assert_eq(b"shipped\n", node.read("topics/t/0"))
    assert_eq(b"0", node.read("groups/g/offsets/t/0").split()[0])
    if is_aborted:
        return
    for i in (1, 2):
        assert_eq(0, settled(lambda i=i: p.produce(i, STAGED[i])), f"batch {i}")
    assert_eq(0, settled(p.commit))
    assert node.read("topics/t/0").split() == [b"shipped", *STAGED], "the open transaction"
    assert_eq(b"1", node.read("groups/g/offsets/t/0").split()[0])


def check_uploads(node: Node) -> None:
    """This version continues the history in the store."""
    node.append("topics/history/0", b"".join(LINES))
    wait_until(lambda: int(node.status("history")[0]["local_bytes"]) < 1024, 30, "eviction")
    assert_eq(b"".join(LINES * 2), node.read("topics/history/0"))


def check_new_formats(node: Node) -> None:
    """The upgrade completes although the old brokers never met a new one."""
    wait_until(lambda: b"unfinalized" not in node.read("cluster/controller"), 30, "finalizing")
    node.append("topics/t/config", b"sync=true\n")


def verify(*targets: str) -> None:
    for target in targets:
        run(TOPICFS, "verify", target, cwd=CASE_DIR)


def check_old_defaults(cluster: Cluster, _: dict) -> None:
    """An installation from before 0.2.0 does not store compressed batches by default."""
    assert b"compression.type=uncompressed\n" in cluster[1].read("topics/once/config")


def wait_until_online(cluster: Cluster) -> None:
    """After a power loss of all replicas, a partition is offline until an election."""
    for node in cluster:
        for name in os.listdir(node.path("topics")):
            wait_until(lambda n=node, t=name: not any("state" in p for p in n.status(t)), 30,
                       f"{name} is online")


def check_directories(release: str, name: str, boot: str,
                      check_more: Callable[[Cluster, dict], None] = check_old_defaults,
                      check_last: Callable[[Cluster, dict], None] | None = None) -> None:
    """check_more runs before the common checks, and check_last after them."""
    print(name, boot, flush=True)
    cnt = 3 if "cluster" in name else 1
    shown, cluster = unpack(release, name), brokers(cnt)
    targets = [URL, *(node.data for node in cluster)]
    set_boot(boot)
    verify(*targets)
    with cluster:
        wait_until_online(cluster)
        check_more(cluster, shown)
        for node in cluster:
            check_files(node, shown, RECORDS)
            check_tiered(node, shown)
        with Kafka("--users", mount=cluster[cnt].mnt) as gateway:
            check_metadata(cluster[cnt], shown, gateway)
            check_producers(cluster[cnt], gateway)
            # A single broker does not sync staged batches, so a power loss aborts the transaction.
            is_aborted = name == "single-killed" and boot == NEXT_BOOT
            check_transaction(cluster[cnt], shown, gateway, is_aborted)
        check_queue(cluster[1])
        check_uploads(cluster[1])
        check_new_formats(cluster[1])
        if check_last:
            check_last(cluster, shown)
        assert not any(b"belongs to no partition" in node.read("errors") for node in cluster)
    verify(*targets)
