#!/usr/bin/env python3
"""Compressed batches are stored and fetched as they were sent, and readers see no difference."""
from t import *
from clients import *
from kafka_wire import Connection, fetch_body, fetched
from queues import Worker, make_queue
from twins import *


def check():
    via = Connection(kafka.port)
    assert_same(MNT)
    for version in (4, 10):
        assert_eq(consumed(via, "plain", 150), consumed(via, "kept", 150, version))
    assert all(b.compression_type != 4 for b in fetched(via.ask(1, 4, fetch_body(b"kept", 0))))
    return via


def dumped(name):
    return [line.replace(name, b"") for line in dump.splitlines()
            if line.startswith(b'{"type":"record","topic":"%s"' % name)]


with (Broker("--set", "log.cleaner.backoff.ms=20", "--set", "log.storage.format=lines") as broker,
      Kafka() as kafka):
    for twin, setting in TWINS.items():
        make_topic(twin, 1, setting)
    via = Connection(kafka.port)
    sent = [produce(via, orders(0, 0))]
    assert_eq(1, directory_version(DATA), "without compressed batches")
    sent += [produce(via, orders(n, n % 5)) for n in range(1, 20)]
    assert_eq(2, directory_version(DATA))
    bodies = [batch[61:] for n, batch in enumerate(sent) if n % 5]
    assert all(body in on_disk(DATA, "kept") for body in bodies)
    assert not any(body in on_disk(DATA, "plain") for body in bodies)
    # A retry is dropped, and only the rest of an overlapping batch is stored.
    for count in (50, 50, 100):
        produce(via, orders(20, 4, first=0, count=count))
    assert_eq(2100, len(consumed(via, "kept", 0)))
    check()

    broker.kill()
    broker.start()
    via = check()
    response = via.ask(1, 10, fetch_body(b"kept", 150, 10))
    assert all(body in response for body in bodies)
    produce(via, orders(21, 4))
    assert_eq(1, len(glob.glob(f"{DATA}/kept-0/*.meta")), "segments after a restart")
    make_group("g")
    assert_eq(*(run(f"head -n 2000 ../groups/g/topics/{twin}") for twin in TWINS))
    make_queue("q")
    make_topic("t", 1, TWINS["kept"], "message.timestamp.type=LogAppendTime")
    assert_eq(0, via.produce(b"t", sent[4], version=7))
    assert sent[4][61:] in on_disk(DATA, "t")
    with Worker("q") as worker:
        stamp = worker.take()["timestamp"]
    assert stamp > BASE_MS + 3000_000
    assert_eq([stamp] * COUNT, [r[1] for r in consumed(via, "t", 0)])

    # Compaction splits every batch, and compresses the pieces again.
    before = len(on_disk(DATA, "kept"))
    for twin in TWINS:
        configure(twin, "cleanup.policy=compact", "segment.bytes=1024")
    produce(via, orders(22, 4))
    wait_until(lambda: all(consumed(via, twin, 0)[0][0] == 1 for twin in TWINS), 30)
    check()
    assert len(on_disk(DATA, "kept")) < 1.5 * before

    # A batch that straddles the log start does not reveal the deleted records.
    put("../cluster/control", "delete-records t 0 50\n")
    assert_eq(list(range(50, COUNT)),
              [r.offset for b in fetched(via.ask(1, 10, fetch_body(b"t", 50, 10)), 10) for r in b])

    # The number of batches does not shorten a read, which tar would take for the end of the file.
    make_topic("small", 1, TWINS["kept"])
    small = batch_builder(2, 4, 0, -1, 0, -1, 1 << 30)
    small.append(0, BASE_MS, None, b"v" * 20, [("padding", b"x" * 5000)])
    small = bytes(small.build())
    for _ in range(1100):
        assert_eq(0, via.produce(b"small", small, version=7))
    assert small[61:] in on_disk(DATA, "small")
    with opened(topic("small/0"), os.O_RDONLY) as fd:
        assert_eq(1100 * 21, len(os.read(fd, 1 << 19)))

    broker.stop()
    run(TOPICFS, "verify", DATA, cwd="/")
    dump = run(TOPICFS, "dump", DATA, cwd="/")
    assert len(dumped(b"kept")) > 2000
    assert_eq(dumped(b"plain"), dumped(b"kept"))
