#!/usr/bin/env python3
# flags: slow timeout=180 repeat=limits
# The limits on consumer groups hold on three brokers, and what they admit survives failovers.
from limits import *

METADATA_TOO_LARGE = 12


def make(rig: Rig, name: str) -> str:
    os.mkdir(rig.node.path("groups/" + name))
    rig.node.append(f"groups/{name}/config", b"session.timeout.ms=600000\n")
    return f"groups/{name}/"


def join(rig: Rig, path: str, options: str) -> int:
    fd = rig.open(path + "join")
    os.write(fd, options.encode() + b"\n")
    return fd


def assigned(fd: int) -> dict[str, int]:
    line = b""
    while not line.endswith(b"\n"):
        line += os.read(fd, MIB)
    return {t["topic"]: len(t["partitions"]) for t in json.loads(line)["assignment"]}


def subscribe(rig: Rig, path: str, cnt: int) -> int:
    return join(rig, path, "topics=" + ",".join(named("s", i, 249) for i in range(cnt)))


def is_served(path: str):
    return lambda node: json.loads(node.read(path + "state"))


@probe("Topics that one member subscribes to by name")
def topics(rig):
    path = make(rig, "topics")
    rig.limit(1024, lambda n: subscribe(rig, path, n), "EINVAL", "1024")
    return is_served(path)


@probe("Subscription pattern")
def pattern(rig):
    path, costly = make(rig, "pattern"), "a" * 40
    rig.limit(1024, lambda n: join(rig, path, "pattern=" + "p" * n), "EINVAL", "1024")
    for name in ("aaa", costly):
        rig.create(name)
    assert_eq({"aaa": 1}, assigned(join(rig, make(rig, "steps"), "pattern=(a|aa)+[b-z]|a+")))
    return is_served(path)


@probe("Metadata of a committed offset")
def metadata(rig):
    path = make(rig, "metadata")
    rig.create("m")
    rig.limit(4096, lambda n: rig.node.append(path + "commit", b"m 0 0 " + b"m" * n), "EINVAL")
    for node in rig.cluster:
        assert_eq([[METADATA_TOO_LARGE], [0]],
                  [rig.kafka(node).commit("metadata", "m", (0, 0, -1, "k" * n))
                   for n in (4097, 4096)])
    return lambda node: assert_eq(b"0 " + b"k" * 4096 + b"\n", node.read(path + "offsets/m/0"))


@probe("Partitions reset by one write to seek")
def seek(rig):
    path = make(rig, "seek")
    rig.create("sought", "num.partitions=16")
    rig.node.append("topics/sought/15", b"x\n")
    rig.limit(262144, lambda n: rig.node.append(
        path + "seek", b"sought latest\n" * (n // 16) + b"sought 0 0\n" * (n % 16)), "EINVAL")
    return lambda node: assert_eq(b"1\n", node.read(path + "offsets/sought/15"))


@probe("Members per group", long=True)
def members(rig):
    path = make(rig, "full")
    rig.create("t")
    for _ in range(4096):
        join(rig, path, "topics=t")
    rig.rejects("ENOSPC", "4096 members", join, rig, path, "topics=t")
    return is_served(path)


@probe("Members per group", "Topics that one member subscribes to by name", long=True)
def subscriptions(rig):
    """The product of these two limits is 1 GiB, so the group has a limit in bytes as well."""
    path = make(rig, "verbose")
    rig.rejects("ENOSPC", "", lambda: [subscribe(rig, path, 1024) for _ in range(4096)])
    return is_served(path)


@probe("Metadata of a committed offset", long=True)
def offsets(rig):
    """The request has 78 MB, which no single message between brokers can carry."""
    def check(node):
        for number in (0, 18999):
            assert_eq(b"0 " + b"k" * 4096 + b"\n", node.read(f"{path}offsets/wide/{number}"))

    path, entries = make(rig, "offsets"), [(i, 0, -1, "k" * 4096) for i in range(19000)]
    rig.control("create wide num.partitions=19000 replication.factor=1")
    results = [set(rig.kafka(node).commit("offsets", "wide", *entries, version=7))
               for node in rig.cluster]
    assert {0} in results and all(len(errors) == 1 for errors in results), results
    return check


run_probes()
