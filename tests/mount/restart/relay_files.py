#!/usr/bin/env python3
# flags: timeout=120
# Open state survives a kill or a reload of the broker: an incomplete line, the position in each
# kind of file, calls that wait for a record or a lock, a bind mount, and a working directory. State
# that cannot be restored causes an error.
import fcntl
from t import *

APPEND = os.O_WRONLY | os.O_APPEND


def kill(broker):
    """Kills the broker process, and waits for its successor."""
    killed = broker.pid
    os.kill(killed, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (killed, broker.process.pid))


def reload(_):
    run(TOPICFS, "reload", MNT, cwd="/")


def interrupted(fd):
    """A read that Ctrl-C interrupts."""
    try:
        return os.read(fd, 10)
    except KeyboardInterrupt:
        return "interrupted"


def over(next_broker, broker):
    """Starts each kind of operation before the restart, and finishes it afterward."""
    name = next_broker.__name__
    os.mkdir(topic(name))
    append(name + "/0", b"one\ntwo\nthree\n")
    with contextlib.ExitStack() as stack:
        def get(file, how=os.O_RDONLY):
            return stack.enter_context(opened(topic(f"{name}/{file}"), how))

        half, long, both = get("0", APPEND), get("all", APPEND), get("0", os.O_RDWR)
        os.write(half, b"ha")
        os.write(long, b"x" * 100000)
        plain, stream, ranged, window = get("0"), get("0@1"), get("0@0..2"), get("0@0.json")
        assert_eq([b"one\n", b"two\n", b"one\n"], [os.read(f, 4) for f in (plain, stream, ranged)])
        first = os.read(window, 20)
        end, latest = get("0@latest"), get("all@latest.msg")
        waiting = [stack.enter_context(Child(os.read, f, 100)) for f in (end, latest)]
        stopped = stack.enter_context(Child(interrupted, get("0@latest")))
        fcntl.flock(half, fcntl.LOCK_EX)
        fcntl.lockf(half, fcntl.LOCK_EX, 10, 5)
        locks = [stack.enter_context(Child(how, get("0", APPEND), fcntl.LOCK_EX))
                 for how in (fcntl.flock, fcntl.lockf)]
        for child in (*waiting, stopped, *locks):
            wait_until(child.is_waiting)
        text = get("status")
        assert len(os.read(text, 10)) == 10
        where = os.open(topic(name), os.O_RDONLY)
        next_broker(broker)
        assert_eq("0", os.path.basename(os.readlink(f"/proc/self/fd/{half}")).split()[0])
        assert "0" in os.listdir(where)
        os.close(where)
        assert_errno("ESTALE", os.read, text, 10)
        stopped.kill(signal.SIGINT)
        assert_eq("interrupted", stopped.result())
        assert all(c.is_waiting() for c in (*waiting, *locks)), "who waits goes on waiting"
        os.write(half, b"lf\n")
        assert_eq([b"half\n", b"half"], [w.result() for w in waiting])
        os.write(long, b"y\n")
        assert_eq(b"two\nthree\nhalf\n" + b"x" * 100000 + b"y\n", os.read(plain, 200000))
        assert_eq(b"three\nhalf\n", os.read(stream, 11))
        assert_eq([b"two\n", b""], [os.read(ranged, 10), os.read(ranged, 10)])
        while first.count(b"\n") < 4:
            first += os.read(window, 1000)
        values = [json.loads(line)["value"] for line in first.splitlines()[:4]]
        assert_eq(["one", "two", "three", "half"], values)
        os.write(both, b"asked\n")
        assert_eq(5, json.loads(os.read(both, 1000))["offset"])
        with assert_locked(name):
            fcntl.flock(half, fcntl.LOCK_UN)
            fcntl.lockf(half, fcntl.LOCK_UN, 10, 5)
        for lock in locks:
            lock.result()


@contextlib.contextmanager
def assert_locked(name):
    """Checks that another open file cannot take the lock, and then runs the block."""
    with opened(topic(name + "/0"), os.O_WRONLY | os.O_APPEND) as fd:
        assert_errno("EAGAIN", fcntl.flock, fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    yield


with Broker() as broker:
    for next_broker in (kill, reload, kill):
        over(next_broker, broker)
        run("rmdir", topic(next_broker.__name__), cwd="/")
    # A group's stream resumes after the delivered records, whether or not they were committed.
    make_topic("g")
    append("g/0", b"1\n2\n")
    make_group("workers")
    with opened(group("workers/topics/g"), os.O_RDONLY) as fd:
        assert_eq(b"1\n2\n", os.read(fd, 100))
        members = shares("workers")
        kill(broker)
        assert_eq(None, committed("workers", "g"))
        assert_eq(members, shares("workers"))
        with Child(os.read, fd, 100) as child:
            wait_until(child.is_waiting)
            assert_eq(2, committed("workers", "g"))
            reload(broker)
            append("g/0", b"3\n")
            assert_eq(b"3\n", child.result())
    # Unread acknowledgments are lost. The reader gets an error before the next ones.
    for how in (0, os.O_SYNC):
        with opened(topic("g/0"), os.O_RDWR | how) as fd:
            os.write(fd, b"4\n")
            reload(broker)
            os.write(fd, b"5\n")
            assert_errno("ESTALE", os.read, fd, 1000)
            assert_eq(len(records("g/0.json")) - 1, json.loads(os.read(fd, 1000))["offset"])
    # A bind mount survives too.
    if not os.geteuid():
        os.mkdir(CASE_DIR + "/bound")
        run("mount", "--bind", topic("g"), CASE_DIR + "/bound", cwd="/")
        kill(broker)
        with open(CASE_DIR + "/bound/0") as f:
            assert_eq("1\n2\n3\n" + 2 * "4\n5\n", f.read())
        run("umount", CASE_DIR + "/bound", cwd="/")
