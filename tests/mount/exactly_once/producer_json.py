#!/usr/bin/env python3
# flags: thin
# producers/ID.json accepts JSON lines and partitions them by key. Its size counts the bytes as they
# were written. Each record is stored once, whichever process is killed.
import random
from t import *

KILLS = int(os.environ.get("TOPICFS_KILLS", "6"))
CHANCE = random.Random(9)
FILE = topic("t/producers/a.json")
GONE = (errno.ENOTCONN, errno.ECONNABORTED, errno.EIO, errno.EINTR, errno.ENOENT)


def line(i):
    return json.dumps({"key": f"k{i % 40}", "value": f"{i} " + "#" * (i % 90)}).encode() + b"\n"


SOURCE = b"".join(line(i) for i in range(KILLS * 1500))


def ship(seed):
    """Ships the remaining data in writes of random length."""
    chance = random.Random(seed)
    while True:
        try:
            with opened(FILE, os.O_WRONLY) as fd:
                pos = os.fstat(fd).st_size
                while pos < len(SOURCE):
                    what = SOURCE[pos:pos + chance.randrange(1, 5000)]
                    pos += os.pwrite(fd, what, pos)
                return pos
        except OSError as e:
            if e.errno not in GONE:
                raise
        pause(0.02)


def stored(name):
    """Returns the key and value of each record, by partition."""
    return [[(r["key"], r["value"]) for r in map(json.loads, read(f"{name}/{p}.json").splitlines())]
            for p in range(4)]


with Broker() as broker:
    make_topic("t", 4)
    make_topic("plain", 4)
    # One invalid line fails the whole write. Blank lines are ignored. Keys are partitioned as
    # usual.
    with opened(FILE, os.O_WRONLY) as fd:
        assert_errno("EINVAL", os.pwrite, fd, line(0) + b"no json\n", 0)
        assert_eq(0, os.fstat(fd).st_size)
        assert_eq(2, os.pwrite(fd, b"\n\n", 0))
        assert_eq(9, os.pwrite(fd, b'{"value":', 2))
        assert_eq(10, os.pwrite(fd, b'"no key"}\n', 11))
        os.fsync(fd)
        assert_eq(21, os.stat(FILE).st_size)
    assert_eq([(None, "no key")], sum(stored("t"), []))
    append("t/producers/b@3.json", line(0))
    assert_eq([("k0", "0 ")], [r for r in stored("t")[3] if r[0]])
    with opened(FILE, os.O_WRONLY | os.O_APPEND) as fd:
        assert_errno("EINVAL", os.write, fd, b'{"partition":4,"value":"nowhere"}\n')
    assert_errors_line("no partition 4")
    assert_eq(["a.json", "b@3.json"], sorted(os.listdir(topic("t/producers"))))
    os.rmdir(topic("t"))
    make_topic("t", 4)

    writer = Child(ship, 0)
    for kill in range(KILLS):
        wanted = len(SOURCE) * (kill + 1) // (KILLS + 2)
        wait_until(lambda wanted=wanted: os.stat(FILE).st_size >= wanted, 20)
        if kill % 3 != 1:
            broker.kill()
        if kill % 3 != 0:
            writer.kill()
            writer.wait()
        if not broker.process:
            broker.start()
        if writer.status is not None:
            writer = Child(ship, kill)
    assert_eq(len(SOURCE), writer.result(30))
    assert_eq(len(SOURCE), os.stat(FILE).st_size)
    with open(topic("plain/all.json"), "ab") as f:
        f.write(SOURCE)
    for want, got in zip(stored("plain"), stored("t")):
        assert_eq(len(want), len(got))
        assert want == got
