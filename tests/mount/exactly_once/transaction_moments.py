#!/usr/bin/env python3
# flags: slow timeout=120
# If the broker is killed in a system call during a commit, or during the following startup, the
# transaction is stored completely or not at all. strace kills it at the n-th call of one kind.
# TOPICFS_MOMENTS sets the number of kill points, and TOPICFS_SEED selects them.
import random
from t import *

MOMENTS = int(os.environ.get("TOPICFS_MOMENTS", "24"))
SEED = int(os.environ.get("TOPICFS_SEED", "3"))
GONE = (errno.ENOTCONN, errno.ECONNABORTED, errno.EINTR)
ID = MNT + "/transactions/pay"
PLACES = ["a/0", "a/1", "b/0"]
# The system calls to kill the broker in, and the highest call number for each kind.
CALLS = [("pwrite64,pwritev2,pwritev,write", 60), ("fdatasync,fsync", 6), ("io_uring_enter", 8)]


def a_life(told, life):
    """Runs transactions until the broker exits."""
    with opened(ID + "/control", os.O_RDWR) as control:
        for turn in range(6):
            told.append((life * 100 + turn, False))
            os.write(control, b"begin")
            for place in PLACES[turn % 3:]:
                with opened(f"{ID}/topics/{place}", os.O_WRONLY) as fd:
                    os.write(fd, b"%d\n" % told[-1][0])
            os.write(control, b"commit")
            told[-1] = (told[-1][0], True)


def live(told, life, calls, n):
    """Runs the broker once, until it is killed in a system call or stopped."""
    broker = Broker.__new__(Broker)
    how = "strace -f -qq -o /dev/null".split()
    broker.under = how + ["-e", f"trace={calls}", "-e", f"inject={calls}:signal=KILL:when={n}"]
    # Run without a supervisor, so that the broker is not restarted.
    broker.options = ("--set", "io.refuse=supervisor")
    broker.env, broker.process = {}, None
    try:
        broker.start()
        if told is not None:
            a_life(told, life)
        if broker.pid != broker.process.pid:
            os.kill(broker.pid, signal.SIGTERM)
    except AssertionError:
        assert broker.process.poll() is not None, "neither ready nor ended"
    except OSError as e:
        assert e.errno in GONE, e
    with contextlib.suppress(subprocess.TimeoutExpired):
        broker.process.wait(10)
    assert broker.process.poll() is not None, f"{calls} {n}: it did not end"


def check(told):
    """Checks the logs. Returns the number of unacknowledged transactions that were stored."""
    held = [read(place).split() for place in PLACES]
    late = 0
    for number, is_answered in told:
        places = range(number % 100 % 3, 3)
        cnts = [held[i].count(b"%d" % number) for i in places]
        assert cnts in ([1] * len(cnts), [0] * len(cnts)), f"{number} is there {cnts} times"
        assert cnts[0] or not is_answered, f"{number} was committed, and is not there"
        late += cnts[0] and not is_answered
    return late


rng = random.Random(SEED)
print("seed", SEED)
allow_log(".")
told = []
with Broker() as broker:
    make_topic("a", 2)
    make_topic("b")
    os.mkdir(ID)
    broker.stop()
for life in range(MOMENTS):
    calls, most = CALLS[life % len(CALLS)]
    live(told, life, calls, rng.randrange(1, most + 1))
    # The next startup may be killed too, while it completes committed transactions.
    if rng.randrange(2):
        live(None, life, "pwrite64,pwritev2,pwritev", rng.randrange(1, 12))
    with Broker():
        late = check(told)
print(len(told), "transactions,", late, "there without an answer")
assert any(not is_answered for _, is_answered in told), "no commit was hit"
