#!/usr/bin/env python3
# One broker's disk is full, so partitions that only it hosts reject writes. On another mount the
# error comes immediately, even with several writers, and means that nothing was stored. If other
# brokers stored part of a write, its outcome is reported as unknown. Concurrent HTTP requests are
# stored once.
import collections
import threading

from three import *
from web import Web

PARTITIONS = 6
EACH = 40


def stored() -> collections.Counter:
    lines = cluster[1].read("topics/t/all.json").splitlines()
    return collections.Counter(json.loads(line)["value"] for line in lines)


def lines_of(name: str, partitions: list[int]) -> bytes:
    return b"".join(json.dumps({"value": f"{name}{p}", "partition": p}).encode() + b"\n"
                    for p in partitions)


def try_write(name: str, what: bytes) -> str:
    """Returns the name of the errno, or "" on success."""
    try:
        cluster[1].append(name, what)
        return ""
    except OSError as e:
        return errno.errorcode[e.errno]


def publish(client, number: int, found: dict) -> None:
    for i in range(EACH):
        value = f"http {number}-{i}"
        message = {"value": value, "partition": (number + i) % PARTITIONS}
        found[value] = client.post("topics/t/messages", message).status
    client.close()


def run_all(call, *args_of_each) -> None:
    threads = [threading.Thread(target=call, args=args) for args in args_of_each]
    for t in threads:
        t.start()
    for t in threads:
        t.join()


def append_lines(number: int, found: dict) -> None:
    for i in range(EACH):
        value = f"line {number}-{i}"
        found[value] = try_write("topics/t/all", value.encode() + b"\n")


cluster = Cluster("--set", "replica.lag.time.max.ms=2000")
cluster[2].argv += ["--set", "disk.reserve.bytes=4611686018427387904"]
allow_log("reserve")
with cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"num.partitions=%d\nreplication.factor=1\n" % PARTITIONS)
    cluster.wait_in_sync("t", 1)
    full = [int(p["partition"]) for p in cluster[1].status("t") if p["leader"] == "2"]
    others = sorted(set(range(PARTITIONS)) - set(full))

    assert_eq("ENOSPC", try_write("topics/t/all.json", lines_of("refused ", full)))
    assert_eq("", try_write("topics/t/all.json", lines_of("taken ", others)))
    assert_eq("EHOSTUNREACH", try_write("topics/t/all.json", lines_of("some ", full + others)))
    assert_eq({f"{name} {p}": 1 for name in ("taken", "some") for p in others}, dict(stored()))

    found = {}
    run_all(append_lines, *((n, found) for n in range(8)))
    there = stored()
    assert_eq({"", "ENOSPC"}, set(found.values()), "errors")
    assert_eq({value: 0 if error else 1 for value, error in found.items()},
              {value: there[value] for value in found}, "lines")

    found = {}
    with Web(mount=cluster[1].mnt) as web:
        run_all(publish, *((web.another(), n, found) for n in range(8)))
    there = stored()
    for value, status in found.items():
        if there[value] not in {201: (1,), 507: (0,), 504: (0, 1)}[status]:
            fail(f"{value} was answered with {status}, and is there {there[value]} times")
    unknown = sum(status == 504 for status in found.values())
    assert unknown < len(found) / 4, f"{unknown} of {len(found)} are told nothing"
