#!/usr/bin/env python3
# flags: slow timeout=180 repeat=limits
# The limits of the Kafka gateway hold on three brokers, and what they admit survives failovers.
from kafka_wire import NOT_LEADER, error_at, fetch_body, fetched, sized
from limits import *
from share_client import Session

TOO_LARGE, LIST_TOO_LARGE, INVALID_REQUEST = 10, 18, 42
ENTRIES = 131072


def produce(client, name: bytes, batches: list[bytes]) -> list[int]:
    """Sends batch N to partition N."""
    parts = array(*(pack("i", i) + sized(b) for i, b in enumerate(batches)))
    got = decoded("Produce", 7, client.ask(0, 7, pack("hhi", -1, -1, 120000)
                                           + array(short(name) + parts)))
    return [p["ErrorCode"] for p in got["Responses"][0]["PartitionResponses"]]


def is_closed(client, key: int, version: int, body: bytes) -> bool:
    with contextlib.suppress(ConnectionError):
        client.send(key, version, body)
        return not client.responses.peek(1)
    return True


def entries(name: bytes, entry: bytes, cnt: int) -> bytes:
    return array(short(name) + pack("i", cnt) + entry * cnt)


@probe("Request")
def partitions(rig):
    rig.create("p")
    rig.node.append("topics/p/0", b"x\n")
    for key, version, head, entry in (
            (0, 3, pack("hhi", -1, 1, 1000), pack("ii", 1, -1)),
            (1, 4, pack("iiiib", -1, 0, 1, MIB, 0), pack("iqi", 0, 0, MIB)),
            (2, 1, pack("i", -1), pack("iq", 0, -1)), (23, 2, b"", pack("iii", 0, -1, 0))):
        assert_eq((False, True), tuple(
            is_closed(rig.kafka(rig.leader("p")), key, version, head + entries(b"p", entry, cnt))
            for cnt in (ENTRIES, ENTRIES + 1)), f"request {key}")
    client = rig.kafka()
    client.socket.sendall(pack("ihhi", 100 * MIB + 1, 0, 3, 77))
    assert_eq(b"", client.responses.read(1))
    return has_records("p", 1)


@probe("Request", long=True)
def administration(rig):
    """Requests with the most entries, and the longest names or strings, get a response."""
    def each(make, cnt=ENTRIES):
        return array(*(make(short(named("t", i, 249).encode())) for i in range(cnt)))

    rig.create("p")
    longest, timeout = short(b"x" * 32767), pack("i", 60000)
    for key, version, body in (
            (3, 4, each(lambda t: t) + b"\0"),
            (19, 2, each(lambda t: t + pack("ihii", 65536, 3, 0, 0)) + timeout + b"\1"),
            (19, 2, array(short(b"c") + pack("ihi", 1, 1, 0) + array(*[longest * 2] * 1500))
             + timeout + b"\0"),
            (20, 1, each(lambda t: t) + timeout),
            (21, 0, entries(b"p", pack("iq", 0, 0), ENTRIES) + timeout),
            (32, 1, each(lambda t: b"\2" + t + pack("i", -1)) + b"\1"),
            (32, 1, array(*[b"\2" + short(b"p") + pack("i", -1)] * ENTRIES) + b"\1"),
            (32, 1, each(lambda t: b"\x20" + t + pack("i", -1)) + b"\1"),
            (33, 0, each(lambda t: b"\2" + t + array(t + t)) + b"\0"),
            (35, 1, entries(b"p", pack("i", 0), ENTRIES)),
            (37, 0, each(lambda t: t + pack("ii", 2, -1)) + timeout + b"\0"),
            (43, 1, b"\0" + entries(b"p", pack("i", 0), ENTRIES) + timeout),
            (44, 0, array(b"\2" + short(b"p") + array(short(b"hot.keys") + b"\2" + longest))
             + b"\0"),
            (30, 1, each(lambda t: b"\2" + t + b"\3" + short(b"User:1") + short(b"*") + b"\3\3",
                         100000)),
            (49, 0, each(lambda t: array(short(b"user") + t) + array(), 50000) + b"\0"),
            (15, 0, each(lambda t: t)), (42, 0, each(lambda t: t))):
        print(f"{time.monotonic() - START:.1f} s: request {key}", flush=True)
        assert not is_closed(rig.kafka(), key, version, body), key
    return has_records("p", 0)


@probe("Request", "Batch", "Batch as stored, with 25 bytes of overhead per record",
       "Request after decompression", long=True)
def batches(rig):
    rig.create("b", "num.partitions=13", f"max.message.bytes={64 * MIB}")
    rig.control(*(f"reassign b {i} 1,2,3" for i in range(13)))
    wait_until(lambda: not rig.node.read("cluster/control"), PATIENCE_S)
    rig.control("elect b")
    client = rig.kafka()

    def errors(*lists):
        return produce(client, b"b", [large_batch(values, attributes=ZSTD) for values in lists])

    value, most = bytes(MIB - 16), 2 * MIB
    assert_eq([0, TOO_LARGE], errors([value] * 65, [value] * 65 + [bytes(1000)]))
    assert_eq([TOO_LARGE], errors([b""] * (most + 1)))
    assert_eq([0, TOO_LARGE], errors(*([bytes(n)] + [b"12345678"] * (most - 1)
                                       for n in (MIB + 8, MIB + 9))))
    assert_eq([0] * 12 + [NOT_LEADER], errors(*[[value] * 21] * 13))
    size = 100 * MIB - 2 * len(large_batch([value] * 40)) - 128
    plain = [large_batch(values) for values in ([value] * 40, [value] * 40, [bytes(size)])]
    assert_eq([0] * 3, produce(client, b"b", plain))
    return has_records("b", 65 + most + 12 * 21 + 81)


@probe("A batch that is stored as it was sent", "A cached batch")
def originals(rig):
    """Only a batch within the limits is fetched with the bytes that were sent."""
    for name, setting in (("stored", "producer"), ("cached", "uncompressed")):
        rig.create(name, "compression.type=" + setting)
        client = rig.kafka(rig.leader(name))
        assert_eq([], fetched(client.ask(1, 10, fetch_body(name.encode(), 0, 10)), 10))
        for offset, size in enumerate((4 * KIB - 100, 4 * KIB, MIB - 100, MIB)):
            sent = large_batch([bytes(size)], attributes=GZIP)
            assert_eq([0], produce(client, name.encode(), [sent]))
            response = client.ask(1, 10, fetch_body(name.encode(), offset, 10))
            assert_eq(offset in (1, 2), sent[61:] in response, f"{name} with {size} bytes")
    return lambda node: [assert_eq(2 * MIB + 8 * KIB - 196, len(node.read(f"topics/{name}/0")))
                         for name in ("stored", "cached")]


@probe("Connections")
def connections(rig):
    port = rig.gateway(Kafka, rig.node, "--max-connections", "3").port
    assert_eq([False] * 3 + [True],
              [is_closed(rig.keep(ShareClient(port)), 3, 1, bytes(4)) for _ in range(4)])


@probe("Idle time before a connection is closed", long=True)
def idle(rig):
    client = rig.kafka()
    client.topic_id("none")
    assert_eq([], select.select([client.socket], [], [], 500)[0])
    assert_eq(b"", client.responses.read(1))


def make_queue(rig: Rig, name: str) -> None:
    os.mkdir(rig.node.path("groups/" + name))
    rig.node.append(f"groups/{name}/config",
                    b"mode=queue\nmax.leases=100000\nauto.offset.reset=earliest\n")


@probe("Topics per share session", long=True)
def share_topics(rig):
    def error(cnt):
        topics = [{"TopicId": t["TopicId"], "Partitions": [{"PartitionIndex": 0}]}
                  for t in known[:cnt]]
        got = client.call("ShareFetch", 1, GroupId="wide", MemberId=f"m{cnt}", MaxRecords=1,
                          MaxBytes=MIB, Topics=topics)
        return got["ErrorCode"] or max(
            (p["ErrorCode"] for t in got["Topics"] for p in t["Partitions"]), default=0)

    names, client = [named("s", i, 249) for i in range(1025)], rig.kafka()
    make_queue(rig, "wide")
    assert_eq({0}, set(rig.create_all(names)))
    known = client.call("Metadata", 12, Topics=[{"Name": name} for name in names])["Topics"]
    assert_eq((INVALID_REQUEST, 0), (error(1025), error(1024)))


@probe("OffsetFetch response per group")
def repeated_offsets(rig):
    """A small request repeats one partition that has the longest metadata."""
    rig.create("o")
    assert_eq([0], rig.kafka().commit("repeated", "o", (0, 0, -1, "m" * 4096)))
    errors = []
    for node in rig.cluster:
        body = short(b"repeated") + entries(b"o", pack("i", 0), ENTRIES)
        errors.append(error_at(rig.kafka(node).ask(9, 3, body), -2))
    assert_eq([TOO_LARGE] * 3, errors)
    assert is_closed(rig.kafka(), 9, 3, short(b"g") + entries(b"o", pack("i", 0), ENTRIES + 1))
    assert b"request with API key 9 has too many entries" in rig.node.read("errors")


@probe("Fetch response", long=True)
def fetch_response(rig):
    rig.create("f")
    write_all(rig.node.path("topics/f/0"), (b"x" * (MIB - KIB) + b"\n") * 60)
    body = pack("iiiib", -1, 0, 1, 1 << 30, 0) + entries(b"f", pack("iqi", 0, 0, 1 << 30), 1)
    assert MIB - KIB < len(rig.kafka(rig.leader("f")).ask(1, 4, body)) <= 55 * MIB + KIB
    return has_records("f", 60)


@probe("ShareFetch response")
def share_response(rig):
    def acquired(name):
        session = Session(rig.kafka(), "q", name, name)
        parts = wait_until(lambda: [p for p in session.send(
            "ShareFetch", (), MaxRecords=1 << 30, MaxBytes=1 << 30, MaxWaitMs=500)
            if p["Acquired"]], 60)
        return sum(a["Last"] - a["First"] + 1 for a in parts[0]["Acquired"])

    make_queue(rig, "q")
    for name, data in (("many", b"\n" * 70000), ("large", (b"x" * (MIB - KIB) + b"\n") * 17)):
        rig.create(name)
        write_all(rig.node.path(f"topics/{name}/0"), data)
    assert 0 < acquired("many") <= 65536
    assert 0 < acquired("large") <= 16
    return lambda node: wait_until(lambda: b"many 0 0 70000 70000" in
                                   b" ".join(node.read("groups/q/lag").split()), 60)


run_probes()
