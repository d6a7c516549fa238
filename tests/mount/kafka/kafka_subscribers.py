#!/usr/bin/env python3
# flags: slow timeout=180
# Members that use Kafka's newer group protocol, in which the broker computes the assignment, share
# partitions with each other and with shell loops. They release the partitions that are reassigned.
from t import *
from clients import *

import confluent_kafka
from confluent_kafka.admin import AdminClient


def consumer(kafka, topics=("t",), callbacks=None, **settings):
    c = confluent_kafka.Consumer({
        "bootstrap.servers": kafka.address, "group.id": "g", "group.protocol": "consumer",
        "auto.offset.reset": "earliest", "enable.auto.commit": False,
        **{k.replace("_", "."): v for k, v in settings.items()}})
    c.subscribe(list(topics), **(callbacks or {}))
    return c


def take(consumers, cnt, limit_s=60, commits=True):
    """Returns `cnt` values, from any of the consumers."""
    deadline = time.monotonic() + limit_s
    got = []
    while len(got) < cnt:
        if time.monotonic() > deadline:
            fail(f"only {got} came")
        for c in consumers:
            message = c.poll(0.1)
            if message and not message.error():
                got.append(int(message.value()))
                if commits:
                    c.commit(message, asynchronous=False)
    return sorted(got)


def held(consumers):
    for c in consumers:
        assert c.poll(0.1) is None
    return [sorted(p.partition for p in c.assignment()) for c in consumers]


def check_recreated(kafka):
    """A running member reads a recreated topic from its start."""
    make_topic("reborn")
    append("reborn/0", b"0\n1\n")
    member = consumer(kafka, ["reborn"], group_id="reborn")
    assert_eq([0, 1], take([member], 2))
    os.rmdir(topic("reborn"))
    make_topic("reborn")
    append("reborn/0", b"2\n3\n4\n")
    # Until the revocation, the client fetches from its old position. It must not commit that.
    got = []
    while got[-3:] != [2, 3, 4]:
        got += take([member], 1, 20, commits=False)
        with contextlib.suppress(confluent_kafka.KafkaException):
            member.commit(asynchronous=False)
    assert_eq(3, committed("reborn", "reborn"))
    member.close()


def check_reload(kafka):
    """On the socket, a reload revokes nothing, so uncommitted records do not come again."""
    revoked = []
    make_topic("r", 2)
    callbacks = dict.fromkeys(("on_revoke", "on_lost"), lambda c, _: revoked.append(c))
    both = [consumer(kafka, ["r"], callbacks, group_id="r") for _ in range(2)]
    wait_until(lambda: sorted(held(both)) == [[0], [1]], 60, "each has a partition")
    for i in range(2):
        append(f"r/{i}", b"%d\n" % i)
    assert_eq([0, 1], take(both, 2, commits=False))
    members = shares("r")
    revoked.clear()
    run(TOPICFS, "reload", DATA)
    for i in range(2, 4):
        append(f"r/{i % 2}", b"%d\n" % i)
    assert_eq([2, 3], take(both, 2))
    assert_eq(([], members), (revoked, shares("r")))
    for c in both:
        c.close()


with Broker(), Kafka("--data", DATA, mount=None) as kafka:
    check_recreated(kafka)
    check_reload(kafka)

with Broker(), Kafka() as kafka:
    make_topic("t", 4)
    for i in range(40):
        append(f"t/{i % 4}", b"%d\n" % i)
    one = consumer(kafka)
    assert_eq(list(range(40)), take([one], 40))
    assert_eq([10] * 4, [committed("g", "t", p) for p in range(4)])
    assert "exclusive" not in state("g")
    # A member can also commit an earlier offset for its own partitions.
    one.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 9)], asynchronous=False)
    assert_eq(9, committed("g", "t"))
    one.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 10)], asynchronous=False)

    two = consumer(kafka)
    wait_until(lambda: [len(h) for h in held([one, two])] == [2, 2], 60, "both have a half")
    with opened(group("g/topics/t@commit=next-read"), os.O_RDONLY | os.O_NONBLOCK) as loop:
        def has_share():
            with contextlib.suppress(BlockingIOError):
                os.read(loop, 100)
            return sum(map(len, held([one, two]))) < 4
        wait_until(has_share, 60, "a shell loop has a share, too")
        # Kafka's tools see all members.
        admin = AdminClient({"bootstrap.servers": kafka.address})
        members = admin.describe_consumer_groups(["g"])["g"].result(30).members
        assert_eq({one.memberid(), two.memberid(), state("g")["members"][2]["member_id"]},
                  {m.member_id for m in members})
        assert_eq([0, 1, 2, 3], sorted(p.partition for m in members
                                       for p in m.assignment.topic_partitions))
        with open(LOG, encoding="utf-8") as f:
            assert "malformed or unsupported request" not in f.read()
    two.close()
    wait_until(lambda: held([one]) == [[0, 1, 2, 3]], 60, "who stays has all again")
    for i in range(40, 80):
        append(f"t/{i % 4}", b"%d\n" % i)
    assert_eq(list(range(40, 80)), take([one], 40))
    one.close()
    wait_until(lambda: state("g")["state"] == "Empty", 10, "all have left")

    # The broker evaluates a subscription pattern, and rejects an unknown assignor.
    other = consumer(kafka, ["^t.*"], group_id="h")
    assert_eq(list(range(80)), take([other], 80))
    other.close()
    # An assignment names a recreated topic by its new ID, which the client then finds in Metadata.
    for value in (1, 2):
        make_topic("again")
        append("again/0", b"%d\n" % value)
        other = consumer(kafka, ["again"], group_id=f"again{value}")
        assert_eq([value], take([other], 1))
        other.close()
        os.rmdir(topic("again"))
    wrong = consumer(kafka, group_id="i", group_remote_assignor="best")
    message = wait_until(lambda: wrong.poll(1), 30, "it is told")
    assert "assignor" in str(message.error()), message.error()
    wrong.close()
    # A client's name cannot inject options into the mount's join request.
    wrong = consumer(kafka, group_id="i", group_instance_id="one\tmember=other")
    assert not wait_until(lambda: wrong.poll(1), 30, "it gets a record").error()
    (member,) = state("i")["members"]
    assert member["member_id"] != "other"
    assert member["group_instance_id"].startswith("one_member_other-")
    wrong.close()
