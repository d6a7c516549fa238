#!/usr/bin/env python3
# A transaction stores batches with sequence numbers once and only in order, however often they are
# written. A program can therefore retry a write whose outcome is unknown. Writes directly to a
# partition are deduplicated if the program requests it.
from t import *
from clients import *

ID = MNT + "/transactions/pay"


def once(batch):
    """Requests deduplication, by setting the batch's leader epoch to -2."""
    return batch[:12] + struct.pack(">i", -2) + batch[16:]


with Broker():
    make_topic("t", 2)
    os.mkdir(ID)
    with opened(ID + "/control", os.O_RDWR) as control, \
            opened(ID + "/topics/t/0.batch", os.O_WRONLY) as fd, \
            opened(ID + "/topics/t/0.batch", os.O_WRONLY) as again:
        os.write(control, b"begin")
        os.write(fd, numbered(5, 3))
        os.write(again, numbered(5, 3))
        os.write(again, numbered(6))
        assert_errno("ERANGE", os.write, fd, numbered(9))
        assert_errors_line(" ERANGE .*sequence number for partition 0: expected 8, got 9")
        assert_errno("ERANGE", os.write, fd, numbered(4))
        assert_errno("ERANGE", os.write, fd, numbered(7, 2))
        assert_errno("EINVAL", os.write, fd, numbered(5) + numbered(0, producer=8))
        os.write(control, b"abort")

        os.write(control, b"begin")
        os.write(fd, numbered(5, 3))
        os.write(again, numbered(5, 3))
        os.write(again, numbered(8))
        os.write(fd, numbered(8))
        os.write(fd, numbered(5) + numbered(6))
        # Batches of another producer, and without a producer.
        os.write(fd, numbered(0, producer=8))
        for _ in range(2):
            os.write(fd, numbered(-1, producer=-1))
        with opened(ID + "/topics/t/1.batch", os.O_WRONLY) as other:
            os.write(other, numbered(5))
        os.write(control, b"commit")
        assert_eq([b"5\n6\n7\n8\n0\n-1\n-1\n", b"5\n"], [read("t/0"), read("t/1")])
        os.write(control, b"begin")
        os.write(fd, numbered(9))
        os.write(control, b"commit")
        assert read("t/0").endswith(b"-1\n9\n")
    # Outside a transaction, sequence numbers are ignored unless the writer requests deduplication.
    for _ in range(2):
        append("t/1.batch", numbered(6))
        append("t/1.batch", once(numbered(20, 3)))
    assert_eq(b"5\n6\n20\n21\n22\n6\n", read("t/1"))
    assert_errno("EHOSTUNREACH", append, "t/1.batch", once(numbered(22, 2)))
    assert_errors_line(" EHOSTUNREACH .*the log already contains only the first part")
    # A repeated batch must not make an unrelated batch in the same write look like a duplicate.
    for second in (once(numbered(21, producer=8)), once(numbered(21, epoch=1)), once(numbered(30)),
                   numbered(21)):
        assert_errno("EINVAL", append, "t/1.batch", once(numbered(20)) + second)
    assert_errno("EINVAL", append, "t/1.batch", numbered(20) + once(numbered(21)))
    assert_errors_line(" EINVAL .*must have the same producer and consecutive sequence numbers")
    append("t/1.batch", once(numbered(20, 2)) + once(numbered(22)))
    with opened(topic("t/1.batch"), os.O_RDWR) as fd:
        for first, offset in ((21, 3), (23, 6)):
            os.write(fd, once(numbered(first)))
            assert_eq(offset, json.loads(os.read(fd, 4096))["offset"])
