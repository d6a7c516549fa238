#!/usr/bin/env python3
# A reader that selects records by time gets EIO, instead of silently missing the records of a
# segment with a corrupt header. Records before and after that segment stay readable.
from t import *

allow_log("ERROR")
COUNT = 100
START_MS = 1770028200000


def at(offset):
    return f"t{START_MS + offset * 60000}"


def read_until_error(name):
    """Returns the numbers that were read, and the errno or 0."""
    data, error = b"", 0
    try:
        with opened(topic("t/" + name), os.O_RDONLY) as fd:
            while piece := os.read(fd, 4096):
                data += piece
    except OSError as e:
        error = e.errno
    return [int(line) for line in data.splitlines()], error


with Broker() as broker:
    make_topic("t", 1, "segment.bytes=4096", "retention.ms=-1")
    for i in range(COUNT):
        record = {"timestamp": int(at(i)[1:]), "value": str(i)}
        append("t/0.json", json.dumps(record).encode() + b"\n")
    broker.stop()
    bases = sorted(int(name[:20]) for name in os.listdir(DATA + "/t-0") if name.endswith(".meta"))
    first, end = bases[1:3]
    with open(f"{DATA}/t-0/{first:020}.meta", "r+b") as f:
        f.seek(16)
        f.write(bytes(16))
    broker.start()

    for name in (f"0@{at(first + 1)}..", f"0@{at(first + 1)}..{at(end + 2)}",
                 f"all@{at(first + 1)}.."):
        assert_eq(([], errno.EIO), read_until_error(name), name)
    assert_errors_line(rf" EIO uid=.* t-0/{first:020}\.meta at 0: ")
    # Any record of the corrupt segment could belong to an earlier range.
    assert_eq(([2, 3, 4], errno.EIO), read_until_error(f"0@{at(2)}..{at(5)}"))
    assert_eq(([2, 3, 4], 0), read_until_error("0@2..5"))
    assert_eq((list(range(end, COUNT)), 0), read_until_error(f"0@{at(end)}.."))
    assert_eq(([end, end + 1], 0), read_until_error(f"0@{at(end)}..{at(end + 2)}"))
