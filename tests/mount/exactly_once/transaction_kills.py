#!/usr/bin/env python3
# A transaction is atomic whichever process is killed: the broker (its successor takes over the
# mount), the broker with its supervisor, or the program. An acknowledged commit is stored once.
import itertools
import random
from t import *

KILLS = int(os.environ.get("TOPICFS_KILLS", "12"))
CHANCE = random.Random(5)
ID = MNT + "/transactions/pay"
PLACES = ["a/0", "a/1", "b/0"]
# The errors seen while nothing is mounted, or after a restart.
GONE = (errno.ENOTCONN, errno.ECONNABORTED, errno.EIO, errno.EINTR, errno.ENOENT, errno.ESTALE,
        errno.EBADF)


def one(control, number, places):
    """Runs one transaction. Returns whether its commit was acknowledged."""
    os.write(control, b"begin")
    for place in places:
        with opened(f"{ID}/topics/{place}", os.O_WRONLY) as fd:
            os.write(fd, b"%d %d\n" % (number, len(places)))
    os.write(control, b"commit")


def work(seed, told):
    """Runs transactions until it is killed. Reports the acknowledged ones to a pipe."""
    chance = random.Random(seed)
    numbers = itertools.count(seed * 1000000)
    while True:
        try:
            with opened(ID + "/control", os.O_RDWR) as control:
                for _ in range(chance.randrange(1, 30)):
                    number = next(numbers)
                    one(control, number, chance.sample(PLACES, chance.randrange(1, 4)))
                    os.write(told, b"%d\n" % number)
        except OSError as e:
            if e.errno not in GONE:
                raise
            pause(0.01)


def hear(fd, cnt):
    """Returns at least `cnt` lines of the worker's output."""
    said = b""
    while said.count(b"\n") < cnt:
        more = os.read(fd, 65536)
        assert more, "the worker has ended"
        said += more
    return said


def check(answered):
    """Checks that each transaction is stored completely and once. Returns how many are stored."""
    found = {}
    for place in PLACES:
        for line in read(place).splitlines():
            number, wanted = map(int, line.split())
            found.setdefault(number, [wanted]).append(place)
    for number, (wanted, *places) in found.items():
        assert_eq(wanted, len(set(places)), f"partitions of {number}, {places}")
        assert_eq(len(set(places)), len(places), f"{number} is there twice: {places}")
    lost = answered - set(found)
    assert not lost, f"committed, and not there: {sorted(lost)[:5]}"
    return len(found)


answered = set()
with Broker() as broker:
    make_topic("a", 2)
    make_topic("b")
    os.mkdir(ID)
    for kill in range(KILLS):
        from_worker, told = os.pipe()
        worker = Child(work, kill + 1, told)
        os.close(told)
        said = hear(from_worker, CHANCE.randrange(5, 60))
        pause(CHANCE.random() * 0.01)
        if kill % 3 == 0:
            os.kill(broker.pid, signal.SIGKILL)
            # The worker continues without a restart.
            said += hear(from_worker, 3)
        elif kill % 3 == 1:
            broker.kill()
        worker.kill()
        worker.wait()
        with open(from_worker, "rb") as f:
            said += f.read()
        if not broker.process:
            broker.start()
        answered |= {int(n) for n in said.split()}
        there = check(answered)
    print(there, "transactions,", len(answered), "answered")
    broker.restart()
    assert_eq(there, check(answered))
    # Records that are deleted right after their commit do not reappear.
    with opened(ID + "/control", os.O_RDWR) as control:
        one(control, 0, PLACES)
    with open(MNT + "/cluster/control", "w") as f:
        f.write("delete-records a 0 latest\n")
    broker.kill()
    broker.start()
    assert_eq(b"", read("a/0"))
    assert read("a/1").endswith(b"\n0 3\n") and read("b/0").endswith(b"\n0 3\n")
    broker.stop()
    done = subprocess.run([TOPICFS, "verify", DATA], stdout=subprocess.PIPE, check=False)
    assert_eq(0, done.returncode, done.stdout)
