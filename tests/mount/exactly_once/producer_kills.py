#!/usr/bin/env python3
# A program that resumes at the size from stat ships each byte exactly once, even if the broker, the
# program or both are killed, and even if earlier records were deleted. The program asks to skip
# the lines that are too long.
import random
from t import *

KILLS = int(os.environ.get("TOPICFS_KILLS", "15"))
CHANCE = random.Random(7)
LONGEST = 2000
LINES = [b"%d %s\n" % (i, b"#" * CHANCE.randrange(300 if i % 100 else 3 * LONGEST))
         for i in range(KILLS * 2000)]
SOURCE = b"".join(LINES)
FILE = topic("t/producers/a log")
# While nothing is mounted, the file does not exist.
GONE = (errno.ENOTCONN, errno.ECONNABORTED, errno.EIO, errno.EINTR, errno.ENOENT)


def ship(seed):
    """Ships the remaining data in writes of random length."""
    chance = random.Random(seed)
    while True:
        try:
            with opened(f"{FILE}@skip={len(SOURCE)}", os.O_WRONLY) as fd:
                pos = os.fstat(fd).st_size
                while pos < len(SOURCE):
                    what = SOURCE[pos:pos + chance.randrange(1, 3000)]
                    pos += os.pwrite(fd, what, pos)
                    if not chance.randrange(500):
                        os.fsync(fd)
                return pos
        except OSError as e:
            if e.errno not in GONE:
                raise
        pause(0.02)


def others():
    """Appends another writer's lines to the same partition."""
    append("t/0", b"other\n" * CHANCE.randrange(3))


def take_away():
    """Collects the records in the log, and then deletes them."""
    what = read("t/0")
    offset = int(re.search(r" start=(\d+) ", read("t/status").decode())[1]) + what.count(b"\n")
    with open(MNT + "/cluster/control", "w") as f:
        f.write(f"delete-records t 0 {offset}\n")
    return what


with Broker() as broker:
    make_topic("t", 1, "segment.bytes=300000", f"max.message.bytes={LONGEST}")
    taken = b""
    writer = Child(ship, 0)
    for kill in range(KILLS):
        wanted = len(SOURCE) * (kill + 1) // (KILLS + 2) + CHANCE.randrange(1000)
        wait_until(lambda wanted=wanted: os.stat(FILE).st_size >= wanted, 20)
        others()
        if kill % 4 == 1:
            taken += take_away()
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
    lines = (taken + read("t/0")).splitlines(True)
    assert_eq([line for line in LINES if len(line) <= LONGEST + 1],
              [line for line in lines if line != b"other\n"])
    broker.restart()
    assert_eq(len(SOURCE), os.stat(FILE).st_size)
    # A position that recovery has found at the end of the log outlives those records.
    append("t/producers/a log", b"last\n")
    for _ in range(2):
        broker.kill()
        broker.start()
        assert_eq(len(SOURCE) + len(b"last\n"), os.stat(FILE).st_size)
        take_away()
    broker.stop()
    done = subprocess.run([TOPICFS, "verify", DATA], stdout=subprocess.PIPE, check=False)
    assert_eq(0, done.returncode, done.stdout)
