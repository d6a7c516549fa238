"""What 4d202322.tar.xz (release 0.5.0) has in addition to the contents of release_fd1a0434.py:

- A complete erasure, and two pending ones. One of those is in a tiered topic. A Kafka transaction
  that has staged records for their topics keeps them pending.
- A redrive that has sent its first step. It waits, because a target of the second step has too few
  replicas.
- Stored leases: one from `receive`, and two of roaming streams.

The killed directories also have the contents of release_47e0a9ce.py, so one pending erasure is in a
metadata snapshot and the other one in the log. Their spools have records that no segment has."""
import contextlib
import glob
import itertools
import json
import os
import pathlib
import signal
import struct
from collections.abc import Iterator

import files_wire
from clients import Kafka
from kafka_wire import Connection, Transactional, settled
from queues import Worker, ack, depth
from t import CASE_DIR, TOPICFS, assert_eq, assert_errno, is_stopped, opened, run, wait_until
from three import Cluster, Node

from lib import release_47e0a9ce, release_fd1a0434
from lib.release_fc7f0ee8 import FOREVER_MS, field
from lib.releases import ANNA, STORE, unpack, wait_until_online

# The spool takes a sixteenth of this budget.
SMALL_SPOOL = ("--set", "memory.budget.bytes=64MiB")
ERASED = {"erased": "", "erasing-first": "remote.storage.enable=true remote.upload.interval.ms=20",
          "erasing-last": ""}
PENDING = ("erasing-first", "erasing-last")
SPOOLED = [b"spooled record %02d\n" % i for i in range(40)]
STEP_CNT = 512  # dead letters per step of a redrive
TARGETS = ["open"] * STEP_CNT + ["open", "blocked"] * 10
REDRIVE_RUN, QUEUE_CHUNK = bytes([4, 16]), bytes([3, 6])  # starts of keys in __consumer_offsets
# The client of `resumed` returns, and that of `abandoned` does not.
SESSIONS_MS = {"resumed": FOREVER_MS, "abandoned": 3000}


class RoamingStream(files_wire.Files):
    """One open of a queue's stream, as lib/protocol/roaming.h specifies it."""

    ROAMING, HAS_CONTINUED, HAS_STATE, LACKS_DATA = 2, 1 << 25, 1 << 26, 1 << 27
    KEY = 77

    def __init__(self, node: Node, queue: str, before: dict | None = None) -> None:
        turn = 2 if before else 1
        super().__init__(node.data + "/socket", (ANNA, ANNA, [0]), client=turn)
        self.state = bytes.fromhex(before["state"]) if before else b""
        data = struct.pack("<QIB", before["pos"], 0, 0) + self.state if before else b""
        response = self.ask(files_wire.OPEN, f"groups/{queue}/topics/work.json", data,
                            uid=self.KEY, gid=0, pos=turn, size=self.ROAMING, process=1)
        self.has_continued = bool(response.mode & self.HAS_CONTINUED)

    def take(self) -> dict:
        """Reads one record. Returns it with all that the client needs to continue."""
        response = self.ask(files_wire.READ, size=4096, process=1)
        assert response.mode & self.HAS_STATE
        line, state = response.data[:-response.uid], response.data[-response.uid:]
        state += line if response.mode & self.LACKS_DATA else b""
        return {"record": json.loads(line), "pos": len(line), "state": state.hex()}


def secret(name: str) -> bytes:
    return b"personal data in " + name.encode() + b"."


def files_with(text: bytes, *directories: str) -> list[str]:
    """The searched topics have no compressed segments. This starts no program, because a fork hangs
    while a file of a paused broker is open."""
    found = []
    for path in (path for each in directories for path in pathlib.Path(each).rglob("*")):
        with contextlib.suppress(FileNotFoundError):
            if path.is_file() and text in path.read_bytes():
                found.append(str(path))
    return found


def is_erasing(node: Node, name: str) -> bool:
    return "erasing" in node.status(name)[0]


def redrive(node: Node) -> tuple[str, int]:
    status = json.loads(node.read("topics/dead/redrive"))
    return status["state"], status["sent"]


def is_redrive_waiting(node: Node) -> bool:
    """A cluster can also send the part of the second step that goes to `open`."""
    state, sent_cnt = redrive(node)
    return state == "waiting" and sent_cnt >= STEP_CNT


def letters_for(target: str) -> bytes:
    return b"".join(b"%d\n" % i for i, each in enumerate(TARGETS) if each == target)


def is_only_spooled(data: str) -> bool:
    """Whether no other file of the data directory has the last record."""
    return files_with(SPOOLED[-1].strip(), data) == [data + "/spool"]


# ---- Writing ----

def erase(node: Node, name: str) -> None:
    node.append("cluster/control", f"erase {name} ben\n".encode())


def fill_erased(cluster: Cluster) -> None:
    """Comes first, because an open Kafka transaction would keep the erasure pending."""
    node = cluster[1]
    for name, settings in ERASED.items():
        node.append("cluster/control", f"create {name} key.index=true {settings}\n".encode())
        node.append(f"topics/{name}/0.json", b'{"key":"ben","value":"%s"}\n'
                                             b'{"key":"ann","value":"kept"}\n' % secret(name))
    cluster.converge(*ERASED)
    erase(node, "erased")
    wait_until(lambda: not is_erasing(node, "erased"), 90, "the erasure")
    wait_until(lambda: files_with(secret(PENDING[0]), STORE), 30, "the upload")


def fill_transaction(node: Node) -> dict:
    """Also begins the first pending erasure."""
    with Kafka(mount=node.mnt) as gateway:
        p = Transactional(Connection(gateway.port), b"erasing", timeout_ms=900_000)
        assert_eq(0, settled(p.begin))
        for name in PENDING:
            assert_eq(0, settled(lambda name=name: p.produce(0, b"staged", topic=name.encode())))
    erase(node, PENDING[0])
    return {"erasing_producer": [p.id, p.epoch]}


def fill_redrive(node: Node) -> None:
    for words in b"dead", b"open", b"blocked min.insync.replicas=4":
        node.append("cluster/control", b"create %s\n" % words)
    node.append("topics/dead/0.json", "".join(
        json.dumps({"value": str(i), "headers": {"dlq.topic": target}}) + "\n"
        for i, target in enumerate(TARGETS)).encode())
    node.append("topics/dead/redrive", b"start\n")
    wait_until(lambda: is_redrive_waiting(node), 30, "the first step")


@contextlib.contextmanager
def fill_leases(node: Node) -> Iterator[dict]:
    """Also begins the last pending erasure. Yields while the roaming clients are connected."""
    erase(node, PENDING[1])
    os.mkdir(node.path("topics/work"))
    node.append("topics/work/0", b"job\n")
    for queue in "received", *SESSIONS_MS:
        os.mkdir(node.path("groups/" + queue))
        os.chmod(node.path("groups/" + queue), 0o777)
        node.append(f"groups/{queue}/config",
                    b"mode=queue\ncommit=manual\nmax.deliveries=5\nredelivery.backoff.ms=0\n"
                    b"session.timeout.ms=%d\n" % SESSIONS_MS.get(queue, FOREVER_MS))
    with Worker("received", "work", f"lease.ms={FOREVER_MS} holder=h", node.mnt) as worker:
        received = worker.take("job")
    with RoamingStream(node, "resumed") as resumed, RoamingStream(node, "abandoned") as abandoned:
        abandoned.take()
        yield {"received": received, "resumed": resumed.take()}


def start_spooling(node: Node, directories: list[str]) -> None:
    """That takes thousands of appends, which are deleted to keep the archive small."""
    def are_spooling() -> bool:
        for _ in range(200):
            os.write(fd, b"x\n")
        return all(os.path.exists(data + "/spool") for data in directories)

    with opened(node.path("topics/filler/0"), os.O_WRONLY | os.O_APPEND) as fd:
        wait_until(are_spooling, 300, "every broker spools")
    node.append("cluster/control", b"delete-records filler 0 latest\n")
    wait_until(lambda: not any(os.path.exists(f"{data}/filler-0/{0:020}.meta")
                               for data in directories), 30, "the deletion")


@contextlib.contextmanager
def fill_spool(cluster: Cluster) -> Iterator[None]:
    """Yields while the brokers are paused. The topic is not synced, so the journal lacks its
    records."""
    node = cluster[1]
    pids = {each.data: each.pid for each in cluster if each.process.poll() is None}
    for name in b"filler", b"spooled":
        node.append("cluster/control", b"create %s sync=false\n" % name)
    start_spooling(node, list(pids))
    fd = os.open(node.path("topics/spooled/0"), os.O_WRONLY | os.O_APPEND)
    for line in SPOOLED:
        os.write(fd, line)
    for pid in pids.values():
        os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: all(map(is_stopped, pids.values())))
    assert all(map(is_only_spooled, pids)), "a broker has flushed its spool; try again"
    yield
    with contextlib.suppress(OSError):
        os.close(fd)


# ---- Reading ----

def check_contents(name: str) -> dict:
    """Every data directory has the formats that the archive is meant to cover. Returns what the
    release has shown."""
    shown = unpack("4d202322", name)
    assert_eq([], files_with(secret("erased"), STORE, *glob.glob(CASE_DIR + "/data?")))
    assert files_with(secret(PENDING[0]), STORE), "the store is erased already"
    for data in sorted(glob.glob(CASE_DIR + "/data?")):
        for topic in PENDING:
            assert files_with(secret(topic), f"{data}/{topic}-0"), topic + " is erased already"
        if "killed" in name:
            (snapshot,) = release_47e0a9ce.snapshots(data)
            assert_eq(17, pathlib.Path(snapshot).read_bytes()[4], "version of the snapshot")
        # Broker 3 was killed before the others.
        if "killed" in name and data.endswith("3"):
            continue
        rows = [json.loads(line) for line in run(TOPICFS, "dump", data, cwd="/").splitlines()
                if b'"__consumer_offsets"' in line]
        stored = {field(row, "key"): field(row, "value") for row in rows if row["type"] == "record"}
        chunks = [value for key, value in stored.items() if key.startswith(QUEUE_CHUNK)]
        assert_eq(2, sum(b"~%d-" % ANNA in chunk for chunk in chunks), "leases of roaming streams")
        assert any(chunk.endswith(b"\1h") for chunk in chunks), "no lease from receive"
        assert_eq([0], [value[9] for key, value in stored.items() if key.startswith(REDRIVE_RUN)],
                  "state of the redrive")
        assert_eq("killed" in name, is_only_spooled(data), "records in the spool")
    return shown


def check_hidden(cluster: Cluster) -> None:
    for node, name in itertools.product(cluster, ERASED):
        assert_eq(b"kept\n\n", node.read(f"topics/{name}/0"), name)
        assert_eq(b"\n", node.read(f"topics/{name}/keys/ben/all"), name)
        assert_errno("ENOENT", node.read, f"topics/{name}/keys/ben/value")
        assert_eq(b"kept\n", node.read(f"topics/{name}/keys/ann/value"), name)


def check_kept_leases(node: Node, shown: dict) -> None:
    """No other worker receives the records, and the tokens are still valid."""
    for queue in "received", "resumed":
        with Worker(queue, "work", mount=node.mnt) as worker:
            worker.assert_idle()
        assert_eq({"leased": 1}, depth(queue, node.mnt), queue)
    ack("received", "accept", shown["received"], mount=node.mnt)
    with RoamingStream(node, "resumed", shown["resumed"]) as stream:
        assert stream.has_continued
        ack("resumed", "accept", shown["resumed"]["record"], mount=node.mnt)
    for queue in "received", "resumed":
        assert_eq({}, depth(queue, node.mnt), queue)


def abort_transaction(node: Node, shown: dict) -> None:
    """A power loss may have aborted it already."""
    with Kafka(mount=node.mnt) as gateway:
        p = Transactional(Connection(gateway.port), b"spare")
        p.name, (p.id, p.epoch) = b"erasing", shown["erasing_producer"]
        assert_eq(0, settled(p.abort))


def check(cluster: Cluster, shown: dict) -> None:
    node = cluster[1]
    check_hidden(cluster)
    assert not is_erasing(node, "erased")
    # On a single broker, a power loss aborts the transaction, so the erasures can be complete.
    assert len(cluster.nodes) == 1 or all(is_erasing(node, name) for name in PENDING)
    abort_transaction(node, shown)
    wait_until(lambda: is_redrive_waiting(node), 30, "the redrive is loaded")
    node.append("topics/blocked/config", b"min.insync.replicas=1\n")
    check_kept_leases(node, shown)
    # The earlier checks read with Python, which this release's default commit mode rejects.
    for group in "stream", "http":
        assert b"commit=shell\n" in node.read(f"groups/{group}/config")
        node.append(f"groups/{group}/config", b"commit=next-read\n")
    # Only the killed directories have the rest.
    if "newest" not in shown:
        release_fd1a0434.check(cluster, shown)
        return
    for each in cluster:
        assert_eq(b"".join(SPOOLED), each.read("topics/spooled/0"))
    release_47e0a9ce.check(cluster, shown)


def check_completed(cluster: Cluster, _: dict) -> None:
    """Checks what has continued in the background."""
    node = cluster[1]
    wait_until_online(cluster)
    wait_until(lambda: redrive(node) == ("finished", len(TARGETS)), 30, "the redrive")
    for target in "open", "blocked":
        assert_eq(letters_for(target), node.read(f"topics/{target}/0"), target)
    with Worker("abandoned", "work", mount=node.mnt) as worker:
        assert worker.is_readable(30_000), "the lease of the abandoned stream does not expire"
        assert_eq(2, worker.take("job")["deliveries"])
    for name in ERASED:
        wait_until(lambda name=name: not is_erasing(node, name), 60, "the erasure in " + name)
        assert_eq([], files_with(secret(name), STORE, *(each.data for each in cluster)))
    check_hidden(cluster)
