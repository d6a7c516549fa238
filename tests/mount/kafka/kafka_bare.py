#!/usr/bin/env python3
# flags: slow timeout=120
"""With storage.format=batches, uncompressed batches are stored as they were sent, and consumers
get them from the page cache. No reader sees a difference, or a corrupt record."""
import itertools

from three import *
from clients import Kafka, answer_of
from kafka_wire import Connection, Fetcher, batch, fetch_body, fetched
from twins import assert_same, consumed, directory_version, on_disk, orders, produce

MIB = 1 << 20
LEAVE_S = 1  # a reloading broker waits this long for a gateway to take its connections back


def metric(name, mount=MNT):
    with open(mount + "/metrics", encoding="ascii") as f:
        return int(re.search(rf"\ntopicfs_kafka_{name}_total (\d+)", f.read())[1])


def lent(port, mount=MNT):
    os.makedirs(mount + "/topics/warm", exist_ok=True)
    via, before = Connection(port), metric("direct_requests", mount)
    wait_until(lambda: not via.produce(b"warm", batch([b"x"])) and
               metric("direct_requests", mount) > before, 30)
    return via


def sent_from_file(call, mount=MNT):
    before = metric("sendfile_bytes", mount)
    call()
    return metric("sendfile_bytes", mount) - before


def check_twins():
    assert_same(MNT)
    for via in Connection(kafka.port), lent(kafka.port):
        for offset in 0, 150:
            assert_eq(consumed(via, "plain", offset), consumed(via, "kept", offset))


def check_forms():
    make_topic("kept")
    make_topic("plain", 1, "storage.format=lines")
    via = Connection(kafka.port)
    produce(via, orders(0, 0, count=5))
    assert_eq(1, directory_version(DATA), "with a small batch")
    sent = [produce(via, orders(n, 0, first=(n - 1) * 100)) for n in range(1, 20)]
    assert_eq(3, directory_version(DATA))
    assert all(each[61:] in on_disk(DATA, "kept") for each in sent)
    assert not any(each[61:] in on_disk(DATA, "plain") for each in sent)
    produce(via, sent[-1])
    via = lent(kafka.port)
    assert_eq(sum(map(len, sent)), sent_from_file(lambda: consumed(via, "kept", 5)))
    assert_eq({-1}, {b.producer_id for b in fetched(via.ask(1, 4, fetch_body(b"kept", 5)))})
    check_twins()
    broker.kill()
    broker.start()
    via = lent(kafka.port)
    wait_until(lambda: sent_from_file(lambda: consumed(via, "kept", 5)) == sum(map(len, sent)), 30)
    for n, setting in enumerate(("storage.format=lines", "storage.format=batches",
                                 "compression.type=uncompressed", "compression.type=producer")):
        configure("kept", setting)
        assert_eq(n % 2, produce(via, orders(20 + n, 0))[61:] in on_disk(DATA, "kept"), setting)
    check_twins()
    for name in "kept", "plain":
        configure(name, "cleanup.policy=compact", "segment.bytes=1024")
    produce(via, orders(24, 0))
    wait_until(lambda: all(consumed(via, name, 0)[0][0] == 1 for name in ("kept", "plain")), 30)
    check_twins()


def check_append_time():
    make_topic("stamped", 1, "message.timestamp.type=LogAppendTime")
    via = lent(kafka.port)
    assert_eq(0, via.produce(b"stamped", orders(1, 0, first=0)))
    assert sent_from_file(lambda: consumed(via, "stamped", 0))
    assert_eq([r["timestamp"] for r in records("stamped/0.json")],
              [r[1] for r in consumed(via, "stamped", 0)])


def check_queued_response(name, disturb):
    """A response that is larger than the socket's buffers arrives whole. Returns false if the
    connection was closed instead, which is valid only if disturb() returns true."""
    make_topic(name)
    via, big = lent(kafka.port), batch([os.urandom(100000)] * 9)
    for _ in range(16):
        assert_eq(0, via.produce(name.encode(), big))
    wanted, before = on_disk(DATA, name), metric("sendfile_bytes")
    via.send(1, 4, fetch_body(name.encode(), 0).replace(MIB.to_bytes(4), (16 * MIB).to_bytes(4)))
    wait_until(lambda: metric("sendfile_bytes") == before + len(wanted))
    may_close = disturb()
    response = answer_of(via.responses) if may_close else via.receive()
    assert response is None or response.endswith(wanted)
    return response is not None


def reload():
    """Returns whether the broker may have stopped waiting for the gateway."""
    start = time.monotonic()
    run(TOPICFS, "reload", MNT)
    return time.monotonic() - start >= LEAVE_S


def delete():
    os.rmdir(topic("deleted"))
    wait_until(lambda: not [name for name in os.listdir(DATA) if name.startswith("deleted")])


def check_corruption(name, restarts):
    make_topic(name)
    via, raw = lent(kafka.port), name.encode()
    for n in range(3):
        assert_eq(0, via.produce(raw, orders(n, 0)))
    if restarts:
        broker.restart()
    with opened(f"{DATA}/{name}-0/{0:020}.data", os.O_RDWR) as fd:
        os.pwrite(fd, b"!", on_disk(DATA, name).index(b"order 1.50"))
    allow_log(name)
    via = lent(kafka.port)
    for _ in range(3):
        assert_eq([0], [b.base_offset for b in fetched(via.ask(1, 4, fetch_body(raw, 0)))])
        assert Fetcher(via).fetch({(raw, 0): 100})[raw, 0].error


def check_read_once():
    """The first consumer costs no extra read, unless another program has opened the file."""
    def bytes_read(name):
        def total():
            with open(f"/proc/{broker.pid}/io", encoding="ascii") as f:
                return int(f.readline().split()[1])

        before = total()
        assert sent_from_file(lambda: consumed(via, name, 0)) > MIB // 2
        return total() - before

    via, big = lent(kafka.port), batch([os.urandom(100000)] * 9)
    for name in "untouched", "opened":
        make_topic(name)
        assert_eq(0, via.produce(name.encode(), big))
    on_disk(DATA, "opened")
    untouched, verified = bytes_read("untouched"), bytes_read("opened")
    if THREADED:
        # An I/O thread could load an evicted page unnoticed, so every batch is verified.
        assert min(untouched, verified) > len(big), (untouched, verified)
    else:
        assert untouched + len(big) // 2 < verified, (untouched, verified)


def check_cluster():
    """Followers store the same bytes, and a new leader sends them from its file."""
    with Cluster() as cluster:
        cluster[1].append("cluster/control", b"create plain storage.format=lines\n")
        os.mkdir(cluster[1].path("topics/kept"))
        os.mkdir(cluster[1].path("topics/warm"))
        for name in "kept", "plain", "warm":
            cluster.wait_in_sync(name)
        leader = cluster[int(cluster[1].status("kept")[0]["leader"])]
        other = cluster[leader.number % 3 + 1]
        with Kafka(mount=other.mnt, direct=True) as gateway:
            via = Connection(gateway.port)
            sent = [produce(via, orders(n, 0)) for n in range(10)]
            cluster.converge("kept", "plain")
            assert_eq({(3, sum(map(len, sent)))}, {
                (directory_version(n.data), len(on_disk(n.data, "kept"))) for n in cluster})
            leader.stop()
            assert_same(other.mnt)
            via = lent(gateway.port, other.mnt)
            wanted = consumed(via, "plain", 0)
            assert_eq(wanted, consumed(via, "kept", 0))
            assert sent_from_file(lambda: assert_eq(wanted, consumed(via, "kept", 0)), other.mnt)


with (Broker("--set", "log.cleaner.backoff.ms=20", "--set", "trash.retention.ms=0") as broker,
      Kafka(direct=True) as kafka):
    check_forms()
    check_append_time()
    check_read_once()
    check_queued_response("deleted", delete)
    numbers = itertools.count()
    wait_until(lambda: check_queued_response(f"reloaded{next(numbers)}", reload), 30,
               "a response survives a reload")
    check_corruption("bad-old", restarts=True)
    check_corruption("bad-new", restarts=False)
check_cluster()
