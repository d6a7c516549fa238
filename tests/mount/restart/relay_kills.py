#!/usr/bin/env python3
# flags: slow alone timeout=180 repeat=kills
# Programs are unaffected by 20 kills and 20 reloads of the broker (TOPICFS_RELAYS of each). No call
# fails, and lines are stored once and in order, even if they are written in two halves.
import fcntl
import logging
import mmap
import random
from t import *

KILLS = int(os.environ.get("TOPICFS_RELAYS", "20"))
SEED = int(os.environ.get("TOPICFS_SEED", "0")) or int.from_bytes(os.urandom(3), "little")
FILES = ("0", "1", "all", "all.json", "by-key/k", "0", "1", "2", "producers/p")
END = b"end\n"
stop = mmap.mmap(-1, 1)


def line_of(file, who, number):
    text = b"%d %d" % (who, number)
    return b'{"value":"%s"}\n' % text if file.endswith("json") else text + b"\n"


def write(who, file, how=0):
    """Writes lines until it is asked to stop, half of them in two writes. Returns their count."""
    rng, number = random.Random(SEED + who), 0
    with opened(topic("t/" + file), os.O_WRONLY | os.O_APPEND | how) as fd:
        while not stop[0]:
            what = line_of(file, who, number)
            cut = rng.randrange(1, len(what)) if rng.random() < 0.5 else 0
            for piece in (what[:cut], what[cut:]) if cut else (what,):
                assert_eq(len(piece), os.write(fd, piece), "bytes written")
            if rng.random() < 0.05:
                os.fsync(fd)
            number += 1
    return number


def write_log(who):
    """Like write(), but through Python's logging module."""
    log, number = logging.Logger("x"), 0
    logging.raiseExceptions = True
    handler = logging.FileHandler(topic("t/2"))
    handler.handleError = lambda record: fail(sys.exc_info())
    log.addHandler(handler)
    while not stop[0]:
        log.warning("%d %d", who, number)
        number += 1
        pause(0.001)
    return number


def write_shell(who):
    """Runs a shell whose working directory is in the mount. It opens the file for each line."""
    done = subprocess.run(["bash", "-euc", """
        n=0
        while [ ! -e "$CASE_DIR/stopped" ]; do
            [ "$PWD" = "$(pwd -P)" ]
            echo "$0 $n" >>1
            n=$((n + 1))
        done
        echo $n""", str(who)], stdout=subprocess.PIPE, check=True, cwd=topic("t"))
    return int(done.stdout)


def follow(file):
    """Reads a whole partition as it grows."""
    got = bytearray()
    with opened(topic("t/" + file), os.O_RDONLY) as fd:
        while not got.endswith(END):
            what = os.read(fd, 65536)
            got += what
            if not what:
                pause(0.002)
    return bytes(got)


def follow_json(file, ends):
    """Returns [partition, offset, value] for each record of one partition or of all."""
    found, partial = [], b""
    with opened(topic("t/" + file), os.O_RDONLY) as fd:
        while ends > 0 or partial:
            *lines, partial = (partial + os.read(fd, 5000)).split(b"\n")
            for r in map(json.loads, lines):
                found.append((r["partition"], r["offset"], r["value"]))
                ends -= r["value"] == "end"
    return found


def work(who, file):
    """A group member. It saves the records that it receives in its file."""
    with opened(group("g/topics/" + file), os.O_RDONLY) as fd, \
            open(f"{CASE_DIR}/worker{who}", "wb", buffering=0) as done:
        while True:
            done.write(os.read(fd, 3000))


def worked():
    """Returns the records that all members have received."""
    lines = []
    for who in range(4):
        with open(f"{CASE_DIR}/worker{who}", "rb") as f:
            lines += [json.loads(line)["value"].encode() if who % 2 else line
                      for line in f.read().splitlines()]
    return lines


def follow_by_epoll(file):
    got = bytearray()
    with opened(topic("t/" + file), os.O_RDONLY | os.O_NONBLOCK) as fd:
        waiter = select.epoll()
        waiter.register(fd, select.EPOLLIN | select.EPOLLET)
        while not got.endswith(END):
            assert waiter.poll(20), "nothing came"
            with contextlib.suppress(BlockingIOError):
                while True:
                    got += os.read(fd, 65536)
    return bytes(got)


def count_locked(how):
    """Increments a counter in a file outside the mount, guarded by a lock in the mount."""
    number = 0
    with opened(topic("t/0"), os.O_WRONLY | os.O_APPEND) as fd, \
            open(CASE_DIR + "/" + how, "r+") as f:
        while not stop[0]:
            (fcntl.flock if how == "flock" else fcntl.lockf)(fd, fcntl.LOCK_EX)
            f.seek(0)
            value = int(f.read() or "0")
            f.seek(0)
            pause(0.0005)
            f.write(str(value + 1))
            f.flush()
            (fcntl.flock if how == "flock" else fcntl.lockf)(fd, fcntl.LOCK_UN)
            number += 1
    return number


def kill_server(broker):
    """Kills the broker process, and waits for its successor."""
    killed = broker.pid
    os.kill(killed, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (killed, broker.process.pid))


def tail(option):
    with open(CASE_DIR + "/tail" + option, "wb") as f:
        return subprocess.Popen(["tail", "-s", "0.05", "-n", "+1", option, topic("t/0")], stdout=f,
                                stderr=subprocess.STDOUT)


def check(counts):
    """Checks that each writer's lines are stored once, and in order within each partition."""
    seen = {who: [] for who in counts}
    for part in range(3):
        last = {}
        for text in read(f"t/{part}").splitlines():
            if text + b"\n" == END:
                continue
            who, number = map(int, text.split())
            assert number > last.get(who, -1), f"writer {who}: {number} behind {last[who]}"
            last[who] = number
            seen[who].append(number)
    for who, count in counts.items():
        assert_eq(list(range(count)), sorted(seen[who]), f"lines of writer {who}")


print("seed", SEED)
rng = random.Random(SEED)
with Broker() as broker:
    make_topic("t", 3)
    for name in ("flock", "lockf"):
        with open(CASE_DIR + "/" + name, "w"):
            pass
    writers = {who: Child(write, who, file) for who, file in enumerate(FILES)}
    writers[20] = Child(write, 20, "1", os.O_SYNC)
    writers[21] = Child(write_log, 21)
    writers[22] = Child(write_shell, 22)
    readers = [(Child(follow, "0"), 0), (Child(follow, "0@0"), 0), (Child(follow, "1@earliest"), 1),
               (Child(follow_by_epoll, "0@0"), 0)]
    by_record = {file: Child(follow_json, file, 3 if file.startswith("all") else 1)
                 for file in ("0@0.json", "all@earliest.json")}
    make_group("g", "auto.offset.reset=earliest")
    workers = [Child(work, who, "t.json" if who % 2 else "t") for who in range(4)]
    wait_until(lambda: all(os.path.exists(f"{CASE_DIR}/worker{who}") for who in range(4)))
    counters = {how: [Child(count_locked, how) for _ in range(3)] for how in ("flock", "lockf")}
    tails = {option: tail(option) for option in ("-f", "-F")}
    for turn in range(2 * KILLS):
        pause(rng.random() * 0.2)
        if turn % 2:
            run(TOPICFS, "reload", MNT, cwd="/")
        else:
            kill_server(broker)
    stop[0] = 1
    with open(CASE_DIR + "/stopped", "w"):
        pass
    counts = {who: w.result(20) for who, w in writers.items()}
    for part in range(3):
        append(f"t/{part}", END)
    print(counts)
    check(counts)
    for reader, part in readers:
        assert reader.result(20) == read(f"t/{part}"), "a reader has something else"
    for file, reader in by_record.items():
        got = reader.result(20)
        for part in range(3 if file.startswith("all") else 1):
            wanted = list(enumerate(read(f"t/{part}").decode().splitlines()))
            assert wanted == [r[1:] for r in got if r[0] == part], f"{file} gave something else"
    wanted = sorted(line for part in range(3) for line in read(f"t/{part}").splitlines())
    wait_until(lambda: len(worked()) >= len(wanted), 30, "the group has all")
    assert wanted == sorted(worked()), "the group got something else, or twice"
    for worker in workers:
        worker.kill()
        worker.wait()
    for how, children in counters.items():
        total = sum(c.result(20) for c in children)
        with open(CASE_DIR + "/" + how) as f:
            assert_eq(total, int(f.read()), f"counted under {how}")
    for option, process in tails.items():
        def printed():
            with open(CASE_DIR + "/tail" + option, "rb") as f:  # pylint: disable=W0640
                return f.read()
        wait_until(lambda: printed().endswith(END), 20, "tail has all")
        process.kill()
        process.wait()
        assert printed() == read("t/0"), f"tail {option} printed something else"
