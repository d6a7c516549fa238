#!/usr/bin/env python3
# A transactional producer gets a fencing error only if another producer with its ID has started.
# After any other commit error, it aborts and continues with the next transaction.
from t import *
from clients import *


def moved():
    """The partition is assigned to another member before its offset is committed."""
    with opened(group("g/join"), os.O_RDWR) as join:
        os.write(join, b"topics=in member=m\n")
        line = json.loads(os.read(join, 4096))
        with opened(f"{MNT}/transactions/q@{p.number}/offsets/g", os.O_WRONLY) as fd:
            os.write(fd, b"member=m generation=%d in 0 1\n" % line["generation"])


def deleted():
    make_topic("gone")
    with opened(f"{MNT}/transactions/q@{p.number}/topics/gone/0", os.O_WRONLY) as fd:
        os.write(fd, b"never\n")
    os.rmdir(topic("gone"))


def killed():
    pid = broker.pid
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (pid, broker.process.pid) and is_mounted())


def aborted():
    run(f"echo abort > '{MNT}/transactions/q/control'")
    assert_eq(TO_ABORT, p.produce(kafka))


allow_log("process .* was killed by signal 9")
with Broker() as broker, Kafka() as kafka:
    make_topic("in")
    make_topic("out")
    append("in/0", b"one\n")
    make_group("g", "commit=manual")
    p = Asker(kafka)
    for turn, event in enumerate((moved, deleted, killed, aborted)):
        p.begin(kafka, MNT, b"never\n")
        event()
        assert_eq(TO_ABORT, p.commit(kafka), event.__name__)
        assert_eq(0, p.abort(kafka), event.__name__)
        p.begin(kafka, MNT, b"%d\n" % turn)
        assert_eq(0, p.commit(kafka), event.__name__)
        assert_eq(b"".join(b"%d\n" % i for i in range(turn + 1)), read("out/0"))
    p.begin(kafka, MNT, b"never\n")
    # A newer session fences the producer even if that session has already ended.
    with opened(MNT + "/transactions/q/control", os.O_RDWR):
        pass
    assert_eq([OLD_EPOCH, FENCED, FENCED], [p.produce(kafka), p.commit(kafka), p.abort(kafka)])
    kafka.stop()
    kafka = Kafka()
    with kafka:
        assert_eq([FENCED, FENCED], [p.commit(kafka), p.abort(kafka)])
    assert_eq(b"0\n1\n2\n3\n", read("out/0"))
