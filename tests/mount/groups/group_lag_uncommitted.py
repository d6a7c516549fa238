#!/usr/bin/env python3
# A group reports its lag even if all of its members left before their first commit.
from clients import *
from t import *
from web import *


def assert_lag(name):
    assert_eq(["t 0 - 4 4 -", "t 1 - 2 2 -"],
              [row.rsplit(" ", 1)[0] for row in get(name + "/lag").splitlines()[1:]], name)
    with open(MNT + "/metrics") as f:
        assert f'lag_records{{group="{name}",topic="t",partition="0"}} 4\n' in f.read(), name
    assert_eq(({}, []), (state(name)["offsets"], os.listdir(group(name + "/offsets"))), name)


with Broker() as broker:
    make_topic("t", 2)
    append("t/0", b"1\n2\n3\n4\n")
    append("t/1", b"5\n6\n")
    names = ["stream", "none", "join", "pattern", "http", "classic", "declared"]
    for name in names:
        make_group(name, *["auto.offset.reset=none"] * (name == "none"))

    with opened(group("stream/topics/t"), os.O_RDONLY) as fd:
        os.read(fd, 100)
    with opened(group("none/topics/t"), os.O_RDONLY):
        state("none")
    for name, request in ("join", b"topics=t"), ("pattern", b"pattern=t.*"):
        with opened(group(name + "/join"), os.O_RDWR) as fd:
            os.write(fd, request)
            os.read(fd, 1000)
    with Web() as web:
        assert web.get("topics/t/messages?group_id=http").json["messages"]
    with Kafka() as kafka:
        from confluent_kafka import Consumer

        consumer = Consumer({"bootstrap.servers": kafka.address, "group.id": "classic",
                             "enable.auto.commit": False, "auto.offset.reset": "earliest"})
        consumer.subscribe(["t"])
        assert not consumer.poll(20).error()
        consumer.close()
    assert_errno("ENOENT", put, "declared/commit", "t 0 -\nt 2 -\n")
    assert_eq(1, len(get("declared/lag").splitlines()))
    put("declared/commit", "t 0 -\n")

    for name in names:
        wait_until(lambda: not state(name)["members"])
        assert_lag(name)
    broker.restart()
    for name in names:
        assert_lag(name)

    # "-" never replaces a committed offset.
    put("declared/commit", "t 1 1\nt 1 -\n")
    put("declared/commit", "t 1 -\n")
    assert_eq(1, committed("declared", "t", 1))
