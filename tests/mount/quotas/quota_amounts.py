#!/usr/bin/env python3
# The quotas on partitions and on uncommitted data hold, and one user cannot fill the transaction
# buffer for another, even without quotas.
from quotas import *

LINE = b"x" * 99999 + b"\n"


def check_partitions(broker):
    set_quotas(f"user={ANNA} partitions=4")
    as_user(ANNA, make_topic, "a", 3)
    assert_errno("EDQUOT", as_user, ANNA, configure, "a", "num.partitions=5")
    assert_errors_line(f"uid {ANNA} owns 3 partitions, and 2 more would exceed .*partitions=4")
    racers = [start_as(ANNA, make_topic, f"race{i}") for i in range(8)]
    for racer in racers:
        with racer, contextlib.suppress(OSError):
            racer.result()
    assert_eq(1, len([name for name in os.listdir(topic("")) if name.startswith("race")]))
    as_user(BOB, make_topic, "b", 2)
    assert_errno("EDQUOT", os.chown, topic("b"), ANNA, -1)
    # A user who is over a lowered quota can still change and delete topics.
    set_quotas(f"user={ANNA} partitions=2")
    broker.restart()
    assert_eq({"limit": 2, "used": 4}, usage(ANNA)["partitions"])
    as_user(ANNA, configure, "a", "num.partitions=3", "retention.ms=99999")
    assert_errno("EDQUOT", as_user, ANNA, make_topic, "c")
    os.chown(topic("a"), BOB, -1)
    as_user(ANNA, make_topic, "c")
    as_user(ANNA, os.rmdir, topic("c"))
    assert_eq(1, usage(ANNA)["partitions"]["used"])


@contextlib.contextmanager
def transaction(uid, name):
    """Yields a function that writes lines until the buffer is full, and returns their number."""
    path = f"{MNT}/transactions/{name}"
    as_user(uid, os.mkdir, path)

    def fill():
        for cnt in range(100):
            try:
                write_to(path + "/topics/b/0", LINE)
            except OSError as e:
                assert_eq(errno.ENOBUFS, e.errno)
                return cnt
        return fail("the buffer has no limit")
    with opened(path + "/control", os.O_RDWR) as control:
        os.write(control, b"begin")
        yield fill
        os.write(control, b"abort")


def check_transactions():
    with transaction(ANNA, "a1") as first, transaction(ANNA, "a2") as second:
        assert_eq((10, 0), (first(), second()))
        with transaction(BOB, "b1") as other, transaction(5003, "c1") as third:
            assert_eq((10, 0), (other(), third()))
    set_quotas(f"user={ANNA} transaction_bytes=350000")
    with transaction(ANNA, "a3") as first, transaction(ANNA, "a4") as second:
        assert_eq((3, 0), (first(), second()))
        assert_errors_line("exceeds its quota transaction_bytes=350000")
        assert_eq(3, usage(ANNA)["transaction_bytes"]["used"] // len(LINE))
    assert_eq(0, usage(ANNA)["transaction_bytes"]["used"])


prepare_users()
with Broker("--set", "transaction.buffer.bytes=1050000") as running:
    check_partitions(running)
    check_transactions()
