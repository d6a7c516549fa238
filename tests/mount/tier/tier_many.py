#!/usr/bin/env python3
# flags: slow timeout=300
"""Each way to read many cold partitions returns all records, and downloads each block about once.
The first blocks alone are three times larger than the cache."""
import base64
import contextlib
import errno
import glob
import os
import random
import re

from clients import Kafka
from t import CASE_DIR, DATA, MNT, Broker, assert_eq, open_paths, opened, read, wait_until
from three import BucketMount, Mount, free_ports
from web import Web

STORE = f"{CASE_DIR}/store"
URL = f"file://{STORE}"
PARTITIONS, ROUNDS, LINES, LINE_LEN = 40, 60, 100, 201
CNT = PARTITIONS * ROUNDS * LINES


def write(path, text):
    with opened(f"{MNT}/{path}", os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, text.encode())


def fill():
    """Returns the sum of the hashes of all lines."""
    total, rng = 0, random.Random(1)
    write("cluster/control", f"create t num.partitions={PARTITIONS} retention.ms=-1\n")
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(opened(f"{MNT}/topics/t/{p}", os.O_WRONLY | os.O_APPEND))
                 for p in range(PARTITIONS)]
        for _ in range(ROUNDS):
            for fd in files:
                lines = [base64.b64encode(rng.randbytes(150)) for _ in range(LINES)]
                total += sum(map(hash, lines))
                os.write(fd, b"\n".join(lines) + b"\n")
    write("topics/t/config", "remote.storage.enable=true\nlocal.retention.ms=1\n")
    wait_until(lambda: not glob.glob(f"{DATA}/t-*/{0:020}.*"), 120, "eviction")
    return total


def downloaded(root):
    with open(f"{root}/metrics", encoding="utf-8") as f:
        return int(re.search(r"^topicfs_remote_transferred_bytes_total.*get.* (\d+)$", f.read(),
                             re.M)[1])


@contextlib.contextmanager
def downloads(what, most, root=MNT):
    before = downloaded(root)
    yield
    got = downloaded(root) - before
    print(f"{what}: {got / stored:.2f} of the history", flush=True)
    assert got <= most, f"{what} downloaded {got} bytes of {stored}"


def take(path, cnt=CNT):
    with open(path, "rb", buffering=100000) as f:
        return sum(hash(f.readline()[:-1]) for _ in range(cnt))


def member(root, name):
    os.mkdir(f"{root}/groups/{name}")
    return f"{root}/groups/{name}/topics/t@commit=next-read"


def read_messages(path, cnt):
    with opened(path, os.O_RDONLY) as fd:
        for _ in range(cnt):
            assert_eq(LINE_LEN - 1, len(os.read(fd, 1000)))


def read_one_record():
    """The age of a group's lag takes a block of each partition. `metrics` asks for it, and so does
    the health check if the lag exceeds 100,000 records. Neither may count here."""
    path = member(MNT, "first")
    write("groups/first/seek", f"t {ROUNDS * LINES - 90000 // PARTITIONS}\n")
    take(path, 1)
    wait_until(lambda: delete_group("first"))


def delete_group(name):
    try:
        os.rmdir(f"{MNT}/groups/{name}")
    except OSError as e:
        assert_eq(errno.EBUSY, e.errno)
        return False
    return True


def seek_and_read():
    path = member(MNT, "seeker")
    write("groups/seeker/seek", "t 2020-01-01T00:00:00Z\n")
    assert_eq(wanted, take(path))


def read_kafka():
    with Kafka() as kafka:
        assert_eq(wanted, sum(map(hash, kafka.kcat("-C", "-e", "-t", "t").splitlines())))


def read_http():
    with Web() as web:
        assert_eq(200, web.get("topics/t/messages?from=earliest&max_messages=1000").status)


def spilled():
    """The contents of the broker's temporary files."""
    found = b""
    for link in glob.glob(f"/proc/{broker.pid}/fd/*"):
        with contextlib.suppress(FileNotFoundError):
            if re.search(r"/(remote\.spill.*|#\d+) \(deleted\)", os.readlink(link)):
                with open(link, "rb") as f:
                    found += f.read()
    return found


def check_purge():
    """A purged topic leaves the spill file, and its blocks in memory do not enter it later."""
    broker.restart()
    write("cluster/control", "create secret num.partitions=20 retention.ms=-1\n")
    for p in range(20):
        write(f"topics/secret/{p}", ("secret-" * 100 + "\n") * 1400)
    write("topics/secret/config", "remote.storage.enable=true\nlocal.retention.ms=1\n")
    wait_until(lambda: not glob.glob(f"{DATA}/secret-*/{0:020}.*"), 120, "eviction")
    for p in range(20):
        take(f"{MNT}/topics/secret/{p}", 1)
    assert b"secret-" in spilled()
    os.rmdir(f"{MNT}/topics/secret")
    write("cluster/control", "purge all\n")
    # A read of the spill file that is in flight delays its removal.
    wait_until(lambda: b"secret-" not in spilled())
    for p in range(PARTITIONS):
        take(f"{MNT}/topics/t/{p}", 1)
    later = spilled()
    assert later and b"secret-" not in later


os.mkdir(STORE)
ports = free_ports(1)
with Broker("--set", f"remote.storage.url={URL}", "--set", "log.retention.check.interval.ms=100",
            "--set", "remote.snapshot.interval.ms=100", "--set", "remote.check.interval.ms=0",
            "--listen", f"127.0.0.1:{ports[0]}") as broker:
    wanted = fill()
    stored = sum(map(int, re.findall(rb"remote_bytes=(\d+)", read("t/status"))))
    once = stored * 1.2
    with downloads("the first record of a group", 3 << 20):
        read_one_record()
    for title, reader in {
        "group": lambda: assert_eq(wanted, take(member(MNT, "lines"))),
        "group in json": lambda: take(member(MNT, "json") + ".json"),
        "group in msg": lambda: read_messages(member(MNT, "msg") + ".msg", 20 * PARTITIONS),
        "seek": seek_and_read,
        "all": lambda: assert_eq(wanted, take(f"{MNT}/topics/t/all@earliest")),
        "all with a size": lambda: assert_eq(wanted, take(f"{MNT}/topics/t/all@earliest..")),
        "kafka": read_kafka,
        "http": read_http,
    }.items():
        broker.restart()
        with downloads(title, once):
            reader()
    for name in "group", "all":
        broker.restart()
        with Mount(f"client-{name}", ports) as client, downloads(f"{name} elsewhere", once):
            assert_eq(wanted, take(member(client.mnt, "far") if name == "group"
                                   else client.path("topics/t/all@earliest")))
    check_purge()
os.environ["TMPDIR"] = CASE_DIR
with BucketMount("history", URL) as history, downloads("bucket mount", once, history.mnt):
    assert_eq(wanted, take(history.path("topics/t/all@earliest")))
    # The mount's own directory is in memory, so the blocks must be elsewhere.
    assert any(path.startswith(f"{os.path.realpath(CASE_DIR)}/topicfs-spill")
               for path in open_paths(history.pid))
