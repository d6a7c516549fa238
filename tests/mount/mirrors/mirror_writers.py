#!/usr/bin/env python3
# No kind of writer can append to a mirror, or take the name of a topic that the link will copy.
from kafka_wire import Connection, Transactional, batch
from sites import *
from web import Web, refused

POLICY_VIOLATION = 44


def check_files():
    for name, data in (("0", b"x\n"), ("all", b"x\n"), ("0.json", b'{"value":"x"}\n'),
                       ("by-key/k", b"x\n"), ("producers/p", b"x\n"), ("producers/p@0", b"x\n")):
        assert_errno("EROFS", mirror.append, "topics/t/" + name, data)
    os.mkdir(mirror.path("transactions/x"))
    with opened(mirror.path("transactions/x/control"), os.O_RDWR) as control:
        os.write(control, b"begin\n")
        assert_errno("EROFS", mirror.append, "transactions/x/topics/t/0", b"x\n")
        assert_errno("ECANCELED", os.write, control, b"commit\n")
        os.write(control, b"abort\n")
        os.write(control, b"begin\n")
        mirror.append("transactions/x/topics/local/0", b"x\n")
        os.write(control, b"commit\n")


def check_gateways():
    with contextlib.closing(Connection(b.ports[1])) as client:
        for records in batch([b"x"]), batch([b"x"], client.new_producer_id(), 0):
            assert_eq(POLICY_VIOLATION, client.produce(b"t", records))
        producer = Transactional(client, b"k")
        assert_eq(POLICY_VIOLATION, producer.begin() or producer.produce(0, b"x"))
        producer.commit()
    with Web(mount=mirror.mnt) as web:
        refused(403, web.post("topics/t/messages", {"messages": [{"value": "x"}]}), "mirror")


def check_dead_letters():
    for name, mode in ("g", b""), ("q", b"mode=queue\n"):
        os.mkdir(mirror.path(f"groups/{name}"))
        mirror.append(f"groups/{name}/config", mode + b"dlq=t\ncommit=manual\n")
        with opened(mirror.path(f"groups/{name}/topics/local"), os.O_RDONLY) as fd:
            assert_eq(b"x\n", os.read(fd, 100))
            file, verb = ("ack", b"reject ") if mode else ("reject", b"")
            assert_errno("EROFS", mirror.append, f"groups/{name}/{file}", verb + b"local 0 0\n")
        assert mirror.read(f"groups/{name}/offsets/local/0") in (b"", b"0\n")


def check_creation():
    link.do("pause")
    a.create("t.new")
    for name, status in ("t.new", 1), ("unrelated", 0):
        run("kcat", "-P", "-b", b.address, "-t", name, "-X", "message.timeout.ms=10000", "-X",
            f"topic.metadata.propagation.max.ms={0 if status else 10000}", stdin=b"x\n",
            status=status, cwd="/")
        assert_eq(not status, b.has(name))
    link.do("resume")
    link.wait_copied(a, "t.new")


with Site("a") as a, Site("b") as b:
    source, mirror = a.any, b.any
    a.create("t")
    b.create("local")
    source.append("topics/t/0", b"0\n1\n2\n")
    link = b.link(a, "topics=t,t\\..*")
    link.wait_copied(a, "t")
    check_files()
    check_gateways()
    check_dead_letters()
    check_creation()
    assert_eq(b"0\n1\n2\n", mirror.read("topics/t/0"))

    # The mirror's owner may delete old records, and the copy continues.
    mirror.append("cluster/control", b"delete-records t 0 3\n")
    source.append("topics/t/0", b"3\n")
    link.wait_ends("t", [4])
    assert_eq([3], [record["offset"] for record in b.records("t")])
